import { spawn } from 'node:child_process'
import { cp, mkdir, mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { fastStart } from '../../infra/servers/fast-start.ts'
import { compiledSources } from '../../infra/servers/process.ts'
import { needsTransform } from '../../infra/test-runner/quick-tests.ts'
import { type Catcher, type Mutant, takeOut } from './mutant.ts'

const root = fileURLToPath(new URL('../..', import.meta.url))
const vitest = join(root, 'node_modules', 'vitest', 'vitest.mjs')

/** A mutant that loops forever counts as caught after this time. It is well above the slowest catcher on a busy machine. */
const mutantTimeoutMs = 180_000

const common = {
  testTimeout: 60_000,
  hookTimeout: 60_000,
  setupFiles: './infra/test-runner/seeded-properties.ts',
  env: { NO_SHRINKING: '1' }, // a mutant only has to fail, and the search for the smallest failing example can take minutes
}

/** As in `npm test`, Node runs the sources itself unless a test needs Vite's transformations. */
const configs = {
  native: {
    test: {
      ...common,
      experimental: { viteModuleRunner: false, nodeLoader: false },
      execArgv: [...fastStart, '--conditions=@verdict/source', '--import=./infra/test-runner/quiet-imports.ts'],
    },
  },
  transformed: {
    ssr: { resolve: { conditions: ['@verdict/source'] } },
    test: { ...common, experimental: { fsModuleCache: true } },
  },
}

const copied = [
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

export type TestCatcher = Extract<Catcher, { kind: 'test' }>

export interface Run {
  readonly failed: boolean
  readonly hasTimedOut: boolean
  readonly output: string
}

/** A temporary copy of the workspace, in which one mutant at a time is applied. */
export class MutantRunner implements AsyncDisposable {
  readonly #folder: string

  private constructor(folder: string) {
    this.#folder = folder
  }

  static async open(): Promise<MutantRunner> {
    const folder = await mkdtemp(join(tmpdir(), 'verdict-mutants-'))
    const filter = (path: string): boolean => !skipped.includes(basename(path))
    // Links between packages are relative, so they stay inside the copy.
    const options = { recursive: true, verbatimSymlinks: true, filter }
    for (const part of copied) await cp(join(root, part), join(folder, part), options)
    await mkdir(join(folder, 'node_modules'), { recursive: true })
    await symlink(join(root, 'node_modules', '.pnpm'), join(folder, 'node_modules', '.pnpm'))
    await symlink(join(root, '.tools'), join(folder, '.tools')) // with the servers that tests have downloaded
    for (const [name, config] of Object.entries(configs))
      await writeFile(join(folder, `${name}.config.mjs`), `export default ${JSON.stringify(config)}`)
    return new MutantRunner(folder)
  }

  async [Symbol.asyncDispose](): Promise<void> {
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

  async run(catcher: Catcher): Promise<Run> {
    switch (catcher.kind) {
      case 'test':
        return this.#vitest(catcher.file, [catcher], ['--reporter', 'dot'], mutantTimeoutMs)
      case 'histories': {
        const { simulator, from, count, given = [] } = catcher
        const mix = given.flatMap(([name, value]) => ['--with', `${name}=${value}`])
        return this.#program(simulator, '--from', `${from}`, '--seeds', `${count}`, '--first', ...mix)
      }
      case 'search': {
        const run = await this.#program('test/protocol/model.ts', catcher.scenario)
        // A search that crashes has not found anything.
        return { ...run, failed: run.failed && run.output.includes('COUNTEREXAMPLE') }
      }
    }
  }

  /** Runs some tests of one file without a mutant. Returns a description of each problem: a test that fails, or that does not exist. */
  async checkTests(file: string, tests: readonly TestCatcher[]): Promise<readonly string[]> {
    const report = join(this.#folder, 'report.json')
    const { failed, output } = await this.#vitest(file, tests, [
      '--reporter=dot',
      '--reporter=json',
      '--outputFile',
      report,
    ])
    if (failed) return [`${file} fails without any mutant:\n${output}`]
    const { testResults } = JSON.parse(await readFile(report, 'utf8')) as {
      testResults: { assertionResults: { ancestorTitles: string[]; title: string }[] }[]
    }
    const titles = testResults.flatMap(({ assertionResults }) =>
      assertionResults.map(({ ancestorTitles, title }) => [...ancestorTitles, title].join(' > ')),
    )
    const missing = tests.filter(({ name }) => !titles.some((title) => title.endsWith(name)))
    return [...new Set(missing.map(({ name }) => `${file} has no test "${name}"`))]
  }

  #vitest(file: string, tests: readonly TestCatcher[], options: readonly string[], timeout?: number): Promise<Run> {
    const names = tests.map(({ name }) => `${escaped(name)}$`).join('|')
    const config = `${needsTransform(file) ? 'transformed' : 'native'}.config.mjs`
    const args = ['--root', this.#folder, '--config', config, '--configLoader', 'native', ...options]
    return this.#node([vitest, 'run', ...args, file, '--testNamePattern', names], timeout)
  }

  #program(file: string, ...args: readonly string[]): Promise<Run> {
    return this.#node(['--conditions=@verdict/source', join(this.#folder, file), ...args], mutantTimeoutMs)
  }

  #node(args: readonly string[], timeout: number | undefined): Promise<Run> {
    return new Promise((resolve, reject) => {
      const env = { NODE_COMPILE_CACHE: compiledSources, ...process.env }
      const child = spawn(process.execPath, [...fastStart, ...args], { cwd: this.#folder, env, timeout })
      const chunks: Buffer[] = []
      for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk: Buffer) => chunks.push(chunk))
      child.once('error', reject)
      child.once('close', (code) =>
        resolve({ failed: code !== 0, hasTimedOut: child.killed, output: Buffer.concat(chunks).toString() }),
      )
    })
  }
}

function escaped(name: string): string {
  return name.replaceAll(/[.*+?^${}()|[\]\\]/g, '\\$&')
}
