import { execFile } from 'node:child_process'
import { copyFileSync, cpSync, mkdtempDisposableSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { pack } from '../../../infra/release/pack.ts'

const run = promisify(execFile)
const root = join(import.meta.dirname, '..', '..', '..')

/** The packages of this repository as they are published: a tarball for each name, until they are disposed of. */
export function packAll() {
  const folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-packed-'))
  return { tarballs: pack(folder.path), [Symbol.dispose]: () => folder.remove() }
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
    NODE_PATH: undefined,
    VITEST: undefined,
    YARN_NODE_LINKER: 'node-modules',
  }
  return {
    path,
    /** Runs a command in the project, and returns what it prints. */
    run: async (command: string, ...args: string[]) => (await run(command, args, { cwd: folder.path, env })).stdout,
    /** Adds NestJS as this repository has it, since npm would take seconds to install it once more. */
    linkNest: () => {
      const installed = join(root, 'packages/nestjs/node_modules')
      for (const name of ['@nestjs', 'reflect-metadata', 'rxjs']) {
        symlinkSync(join(installed, name), path(`node_modules/${name}`), 'dir')
      }
    },
    [Symbol.dispose]: () => folder.remove(),
  }
}

/** Adds packages to a project by pnpm, with the setting that the installation page gives for install scripts. */
export function addByPnpm(user: ReturnType<typeof newProject>, ...packages: string[]): Promise<string> {
  writeFileSync(user.path('pnpm-workspace.yaml'), 'allowBuilds:\n  msgpackr-extract: false\n  protobufjs: false\n')
  return user.run('npx', '--yes', 'pnpm@12.21.0', 'add', ...packages)
}
