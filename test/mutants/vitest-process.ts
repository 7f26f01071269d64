import { type ChildProcess, fork } from 'node:child_process'
import { join } from 'node:path'
import { bundledPackages, compiledSources, ended } from '../../infra/servers/process.ts'

export interface TestRequest {
  readonly file: string
  /** The ends of the titles to run. By default the whole file runs. */
  readonly titles?: readonly string[]
}

/** The full titles of the tests that have passed and failed. Skipped tests are in neither list. */
export interface TestRun {
  readonly passed: readonly string[]
  readonly failed: readonly string[]
  /** Whether something failed outside the tests, such as an import, `beforeAll` or the process. */
  readonly hasOtherErrors: boolean
  readonly output: string
}

/**
 * A main process of vitest in a copy of the workspace. It starts with the first request, and again after a crash or a
 * timeout.
 */
export class VitestProcess implements AsyncDisposable {
  readonly #folder: string
  readonly #loading: 'native' | 'transformed'
  #child: ChildProcess | undefined
  #output = ''

  constructor(folder: string, loading: 'native' | 'transformed') {
    this.#folder = folder
    this.#loading = loading
  }

  /** Runs tests. Only one request may be under way at a time. */
  async run(request: TestRequest, timeoutMs: number): Promise<TestRun> {
    this.#child ??= this.#start()
    this.#output = ''
    const child = this.#child
    const { promise, resolve } = Promise.withResolvers<TestRun | string>()
    const onExit = (): void => resolve('vitest has crashed.')
    const timer = setTimeout(resolve, timeoutMs, `The tests did not end within ${timeoutMs / 1_000} s.`)
    child.once('message', resolve).once('exit', onExit)
    child.send(request, (error) => error && onExit())
    const reply = await promise
    clearTimeout(timer)
    child.off('exit', onExit)
    if (typeof reply !== 'string') return { ...reply, output: `${reply.output}\n${this.#output}` }
    await this[Symbol.asyncDispose]()
    return { passed: [], failed: [], hasOtherErrors: true, output: `${reply}\n${this.#output}` }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const child = this.#child
    this.#child = undefined
    if (child?.pid === undefined) return
    try {
      process.kill(-child.pid, 'SIGKILL')
    } catch {
      // The process and its workers have ended already.
    }
    await ended(child)
  }

  #start(): ChildProcess {
    const child = fork(join(this.#folder, 'test/mutants/vitest-program.ts'), [this.#loading], {
      cwd: this.#folder,
      env: {
        NODE_COMPILE_CACHE: compiledSources,
        NODE_ENV: 'test',
        ...process.env,
        VITEST: 'true',
        [bundledPackages]: undefined, // a bundle would not contain the mutant
      },
      execArgv: [],
      detached: true,
      silent: true,
    })
    for (const stream of [child.stdout, child.stderr]) {
      stream?.on('data', (chunk: Buffer) => {
        this.#output += chunk.toString()
      })
    }
    return child
  }
}
