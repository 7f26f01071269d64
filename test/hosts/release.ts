import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Command, type Environment, startOptions } from '../../infra/servers/process.ts'
import { checkOutSources } from '../compatibility/data/released-sources.ts'

const root = join(import.meta.dirname, '..', '..')
const programs = join('test', 'hosts', 'programs')

/** The sources of a version of Verdict. */
export interface Release {
  /** The command `verdict`. */
  readonly verdict: Command
  /** The variables that its commands need. */
  readonly env: Environment
  /** The command that runs a file of `programs/` with this version. */
  program(name: string): Command
}

function releaseIn(folder: string, env: Environment): Release {
  const node = [process.execPath, ...startOptions]
  return {
    verdict: [...node, join(folder, 'packages', 'cli', 'src', 'main.ts')],
    env,
    program: (name) => [...node, join(folder, programs, `${name}.ts`)],
  }
}

export const currentRelease: Release = releaseIn(root, {})

/** Takes a release from Git, and writes it into a new folder. It uses the libraries of this clone. */
export function checkOutPreviousRelease(folder: string, commit: string): Release {
  return writeRelease(folder, commit)
}

/** Copies the sources of this clone into a new folder, in which a test can change them. */
export function copyCurrentRelease(folder: string): Release {
  return writeRelease(folder, undefined)
}

function writeRelease(folder: string, commit: string | undefined): Release {
  mkdirSync(folder)
  checkOutSources(commit, folder)
  // With this manifest and this link, the programs and the packages can import the folder as `verdict`.
  const { name, type, exports } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ name, type, exports }))
  symlinkSync(folder, join(folder, 'node_modules', 'verdict'))
  cpSync(join(root, programs), join(folder, programs), { recursive: true })
  for (const library of ['express', 'pg', 'undici'])
    symlinkSync(join(root, 'test', 'node_modules', library), join(folder, 'node_modules', library))
  // The paths are new in every run, so they would only fill the shared cache.
  return releaseIn(folder, { NODE_COMPILE_CACHE: join(folder, 'compiled') })
}
