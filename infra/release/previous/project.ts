// Turns a checkout of the previous release into a project that uses the package of this clone.

import { execFileSync } from 'node:child_process'
import { globSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { previousCommit } from '../../../test/compatibility/data/released-sources.ts'
import { pack } from '../pack.ts'

export const root: string = join(import.meta.dirname, '..', '..', '..')

/** The packages of the workspace that tests import instead of the entry points with the same names. */
const workspaceImport = /(?<=from ')@(?=verdict\/(?:client|participant|protocol|runtime|testing)')/g

/**
 * Writes the previous release into an empty folder, with its own libraries and test tools. The name `verdict`, the
 * program of the command line and `pack` then lead to the new tarball. The other sources stay, for the tests' helpers.
 */
export function createProject(folder: string): void {
  const edit = (pattern: string, change: (text: string) => string): void => {
    const files = globSync(pattern, { cwd: folder }).map((file) => join(folder, file))
    if (files.length === 0) throw new Error(`The previous release has no ${pattern}.`)
    for (const file of files) writeFileSync(file, change(readFileSync(file, 'utf8')))
  }
  execFileSync('git', ['archive', '--output', join(folder, 'release.tar'), previousCommit], { cwd: root })
  execFileSync('tar', ['-xf', 'release.tar'], { cwd: folder })
  mkdirSync(join(root, '.tools'), { recursive: true })
  symlinkSync(join(root, '.tools'), join(folder, '.tools'))

  const tarball = pack(join(folder, 'packed'))
  // Without these two, nothing can load the old sources as `verdict`.
  rmSync(join(folder, 'packages', 'entries'), { recursive: true })
  edit('package.json', (text) => {
    const { type, scripts } = JSON.parse(text) as { readonly type: string; readonly scripts: object }
    return JSON.stringify({ private: true, type, scripts: { ...scripts, prepare: undefined } })
  })
  edit('{infra,test,{examples,packages,services}/*}/package.json', (text) =>
    text.replace(/(?<="verdict": )"workspace:."/, JSON.stringify(`file:${tarball}`)),
  )
  edit('test/processes/readme/*.ts', (text) => text.replaceAll(workspaceImport, ''))
  edit('packages/cli/src/main.ts', () => "import '../../../test/node_modules/verdict/dist/bin.cjs'\n")
  edit('infra/release/pack.ts', () => `export const pack = () => ${JSON.stringify(tarball)}\n`)
  const flags = ['--no-frozen-lockfile', '--prefer-offline', '--ignore-scripts', '--loglevel=error']
  execFileSync('pnpm', ['install', ...flags], { cwd: folder, stdio: 'inherit' })
}
