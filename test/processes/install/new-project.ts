import { execFile } from 'node:child_process'
import { copyFileSync, cpSync, mkdirSync, mkdtempDisposableSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { pack } from '../../../infra/release/pack.ts'

const run = promisify(execFile)
const root = join(import.meta.dirname, '..', '..', '..')

/** The tarball that would be published. It is removed when the result is disposed. */
export function packVerdict() {
  const folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-packed-'))
  return { tarball: pack(folder.path), [Symbol.dispose]: () => folder.remove() }
}

/** A user's project outside of this repository, with the programs of `project/` and the README's first one. */
export function newProject() {
  const folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-user-'))
  const path = (file: string) => join(folder.path, file)
  writeFileSync(path('package.json'), '{ "name": "user", "private": true }')
  copyFileSync(join(root, 'infra/demo/first-transaction.ts'), path('first.mts'))
  cpSync(join(import.meta.dirname, 'project'), folder.path, { recursive: true })
  // What Vitest sets for its own process is none of a user's; where the registry is may be set there, too.
  const env = {
    ...process.env,
    NODE_ENV: undefined,
    NODE_OPTIONS: undefined,
    NODE_PATH: undefined,
    VITEST: undefined,
    YARN_NODE_LINKER: 'node-modules',
  }
  return {
    path,
    /** Runs a command in the project, and returns what it prints. */
    run: async (command: string, ...args: string[]) => (await run(command, args, { cwd: folder.path, env })).stdout,
    /**
     * Adds NestJS, undici, Vitest, TypeScript and Jest, for which npm would need many seconds. All but Jest are links
     * to the copies in this repository. Jest is installed by pnpm in a separate folder, so that the packages from npm
     * stay as they are.
     */
    addTools: async () => {
      const link = (from: string, ...names: string[]): void => {
        for (const name of names) {
          rmSync(path(`node_modules/${name}`), { recursive: true, force: true })
          symlinkSync(join(from, 'node_modules', name), path(`node_modules/${name}`), 'dir')
        }
      }
      link(join(root, 'packages/nestjs'), '@nestjs', 'reflect-metadata', 'rxjs')
      link(join(root, 'packages/http'), 'undici')
      link(join(root, 'infra'), '@types/node', 'typescript', 'vitest')
      const cwd = path('.jest')
      mkdirSync(cwd)
      writeFileSync(join(cwd, 'package.json'), '{ "private": true }')
      await run('pnpm', ['add', '--ignore-scripts', 'jest', '@jest/globals'], { cwd, env })
      link(cwd, 'jest', '@jest')
    },
    [Symbol.dispose]: () => folder.remove(),
  }
}

/**
 * Adds packages to a project with the workspace's pnpm, which fails if one of them has an install script that the
 * project has not allowed or denied.
 */
export function addByPnpm(user: ReturnType<typeof newProject>, ...packages: string[]): Promise<string> {
  return user.run('pnpm', 'add', ...packages)
}
