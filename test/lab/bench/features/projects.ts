import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { stripTypeScriptTypes } from 'node:module'
import { dirname, join } from 'node:path'
import { root } from '../common/checkout.ts'

/** What the programs import beside Verdict. They are links to the workspace, whose lockfile has their versions. */
const libraries = ['@dbos-inc/dbos-sdk', 'etcd3', 'express', 'graphile-worker', 'mysql2', 'pg', 'undici']

/** A user's project, with one installed package and the files of `programs/`. */
export interface Project {
  readonly folder: string
  /** The size of the package's files, with those of its dependencies. */
  readonly installedMiB: number
}

/** Packs a checkout with its own scripts, and returns the path of the tarball. A tarball is returned unchanged. */
export function packedFile(checkoutOrFile: string, parent: string): string {
  if (statSync(checkoutOrFile).isFile()) return checkoutOrFile
  const folder = mkdtempSync(join(parent, 'packed-'))
  execFileSync('npm', ['run', '--silent', 'pack', '--', folder], { cwd: checkoutOrFile })
  return join(folder, ...readdirSync(folder))
}

/** Installs a tarball or a package from the registry with npm, in a new folder below `parent`. */
export function installProject(source: string, parent: string): Project {
  const folder = mkdtempSync(join(parent, 'project-'))
  writeFileSync(join(folder, 'package.json'), '{ "private": true, "type": "module" }')
  execFileSync('npm', ['install', '--no-audit', '--no-fund', '--prefer-offline', source], { cwd: folder })
  const entries = readdirSync(join(folder, 'node_modules'), { recursive: true, withFileTypes: true })
  const sizes = entries.filter((entry) => entry.isFile()).map((file) => statSync(join(file.parentPath, file.name)).size)
  return { folder, installedMiB: sizes.reduce((sum, size) => sum + size, 0) / 2 ** 20 }
}

/** Adds the programs as JavaScript, because stripping their types would add to the start and memory of each process. */
export function addPrograms({ folder }: Project): void {
  for (const library of libraries) {
    const link = join(folder, 'node_modules', library)
    mkdirSync(dirname(link), { recursive: true })
    symlinkSync(join(root, 'test', 'node_modules', library), link)
  }
  const programs = join(import.meta.dirname, 'programs')
  for (const file of readdirSync(programs)) {
    const code = stripTypeScriptTypes(readFileSync(join(programs, file), 'utf8'))
    writeFileSync(join(folder, file.replace(/ts$/, 'js')), code.replaceAll(".ts'", ".js'"))
  }
}
