import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

export const root: string = join(import.meta.dirname, '..', '..', '..')

/** Whether this clone has a commit. A shallow clone has only the newest ones. */
export function hasCommit(commit: string): boolean {
  return spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: root }).status === 0
}

/**
 * Writes the packages of an earlier commit into a folder. A program in that folder imports them as `@verdict/*`. They use the libraries of this clone, so
 * nothing is installed.
 */
export function checkOutSources(commit: string, folder: string): void {
  const paths = [':(glob)packages/*/package.json', ':(glob)packages/*/src/**']
  const input = execFileSync('git', ['archive', commit, ...paths], { cwd: root, maxBuffer: 64 * 1024 * 1024 })
  execFileSync('tar', ['-x', '-C', folder], { input })
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }')
  for (const part of readdirSync(join(folder, 'packages'))) {
    const home = join('packages', part)
    const { name, dependencies, peerDependencies } = JSON.parse(
      readFileSync(join(folder, home, 'package.json'), 'utf8'),
    ) as { readonly name: string; readonly dependencies?: object; readonly peerDependencies?: object }
    link(join(folder, home), join(folder, 'node_modules', name))
    for (const library of Object.keys({ ...dependencies, ...peerDependencies })) {
      const path = join(home, 'node_modules', library)
      if (!library.startsWith('@verdict/') && existsSync(join(root, path))) link(join(root, path), join(folder, path))
    }
  }
}

function link(target: string, path: string): void {
  mkdirSync(dirname(path), { recursive: true })
  symlinkSync(target, path, 'dir')
}
