import { createRequire } from 'node:module'
import { join } from 'node:path'

/**
 * Loads a package of the project in the working directory. The workspace does not have the applications, so the caller
 * declares the part of the package that it uses.
 */
export function installed<Module>(specifier: string): Module {
  return createRequire(join(process.cwd(), 'package.json'))(specifier)
}
