import { spawn } from 'node:child_process'
import { cp, mkdir, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { fastStart } from '../../infra/servers/fast-start.ts'
import { compiledSources } from '../../infra/servers/process.ts'
import { needsTransform } from '../../infra/test-runner/isolation.ts'
import { type Mutant, takeOut } from './mutant.ts'
import { type TestRequest, type TestRun, VitestProcess } from './vitest-process.ts'

const root = fileURLToPath(new URL('../..', import.meta.url))

/** Ends a run in which a mutant loops forever. It is well above the slowest test on a busy machine. */
const timeoutMs = 180_000
/** The same limit for a run of several tests or histories. */
const longTimeoutMs = 600_000

const copied = [
  'README.md',
  'docs',
  'examples',
  'infra',
  'packages',
  'services',
  'test',
  'node_modules',
  'package.json',
  'tsconfig.json',
  'tsconfig.base.json',
]
const skipped = ['.pnpm', 'dist'] // dependencies are linked instead, because no mutant changes them

/** A temporary copy of the workspace, in which one mutant at a time is applied. */
export class MutantRunner implements AsyncDisposable {
  readonly #folder: string
  readonly #vitest: VitestProcess

  private constructor(folder: string) {
    this.#folder = folder
    this.#vitest = new VitestProcess(folder, 'native')
  }

  static async open(): Promise<MutantRunner> {
    const folder = await claimFolder()
    const filter = (path: string): boolean => !skipped.includes(basename(path))
    // Links between packages are relative, so they stay inside the copy.
    const options = { recursive: true, verbatimSymlinks: true, filter }
    for (const part of copied) await cp(join(root, part), join(folder, part), options)
    await mkdir(join(folder, 'node_modules'), { recursive: true })
    await symlink(join(root, 'node_modules', '.pnpm'), join(folder, 'node_modules', '.pnpm'))
    await symlink(join(root, '.tools'), join(folder, '.tools')) // with the servers that tests have downloaded
    return new MutantRunner(folder)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#vitest[Symbol.asyncDispose]()
    await rm(this.#folder, { recursive: true })
  }

  /**
   * Runs an action with the mutant applied, and then restores the source.
   * @throws what `takeOut` throws
   */
  async without<Result>(mutant: Mutant, act: () => Promise<Result>): Promise<Result> {
    const { path, whole, mutated } = takeOut(this.#folder, mutant)
    await writeFile(path, mutated)
    try {
      return await act()
    } finally {
      await writeFile(path, whole)
    }
  }

  /** Runs tests of one file, until the first one fails. */
  async runTests(request: TestRequest): Promise<TestRun> {
    const limitMs = request.titles?.length === 1 ? timeoutMs : longTimeoutMs
    if (!needsTransform(request.file)) return this.#vitest.run(request, limitMs)
    // Vite keeps transformed sources in the main process, where a mutant would outlast its run.
    await using vitest = new VitestProcess(this.#folder, 'transformed')
    return await vitest.run(request, limitMs)
  }

  /**
   * Runs a simulator or a search. The exit code is not returned, because it does not distinguish a finding from a
   * crash.
   */
  runProgram(file: string, args: readonly string[]): Promise<{ readonly output: string }> {
    return new Promise((resolve, reject) => {
      const env = { NODE_COMPILE_CACHE: compiledSources, ...process.env }
      const command = [...fastStart, '--no-warnings', '--conditions=@verdict/source', file, ...args]
      const child = spawn(process.execPath, command, { cwd: this.#folder, env, timeout: longTimeoutMs })
      const chunks: Buffer[] = []
      for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk: Buffer) => chunks.push(chunk))
      child.once('error', reject)
      child.once('close', () => {
        const timedOut = `The program did not end within ${longTimeoutMs / 1_000} s.`
        resolve({ output: child.killed ? timedOut : Buffer.concat(chunks).toString() })
      })
    })
  }
}

/**
 * Creates the first numbered folder that does not exist. The names repeat from run to run, because Node's compile cache
 * finds a source by its path.
 */
async function claimFolder(): Promise<string> {
  for (let number = 1; ; number += 1) {
    const folder = join(tmpdir(), `verdict-mutants-${number}`)
    try {
      await mkdir(folder, { mode: 0o700 })
      return folder
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error
    }
  }
}
