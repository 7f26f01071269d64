import { readFileSync } from 'node:fs'
import { findPackageJSON } from 'node:module'

/** Reads the version of the installed DBOS, without loading the library. */
export function dbosVersion(): string {
  const file = findPackageJSON('@dbos-inc/dbos-sdk', import.meta.url)
  if (file === undefined) throw new Error('@dbos-inc/dbos-sdk has no package.json. Delete node_modules and try again.')
  return (JSON.parse(readFileSync(file, 'utf8')) as { readonly version: string }).version
}
