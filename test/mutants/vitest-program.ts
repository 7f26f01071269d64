/**
 * Keeps vitest's main process running for `VitestProcess`. Each request runs one test file in a new worker process,
 * until its first failure.
 */
import { resolve } from 'node:path'
import { inspect } from 'node:util'
import { createVitest } from 'vitest/node'
import { fastStart } from '../../infra/servers/fast-start.ts'
import type { TestRequest, TestRun } from './vitest-process.ts'

/** Shorter than in `npm test`, because many mutants are caught by a condition that never comes true. */
const waitTimeoutMs = 5_000

/** As in `npm test`, Node runs the sources itself unless a test needs Vite's transformations. */
const loading = process.argv.includes('transformed')
  ? { fsModuleCache: true, execArgv: [...fastStart] }
  : {
      experimental: { viteModuleRunner: false, nodeLoader: false },
      execArgv: [...fastStart, '--conditions=@verdict/source', '--import=./infra/test-runner/quiet-imports.ts'],
    }

// The workers are in this process's group. They must end with the runner, even if a mutant makes one loop forever.
process.once('disconnect', () => process.kill(-process.pid, 'SIGKILL'))

const starting = createVitest(
  { config: false, watch: false, reporters: [{}] },
  {
    oxc: { decorator: { legacy: true } },
    ssr: { resolve: { conditions: ['@verdict/source'] } },
    test: {
      ...loading,
      bail: 1,
      testTimeout: 60_000,
      hookTimeout: 60_000,
      expect: { poll: { timeout: waitTimeoutMs } },
      disableConsoleIntercept: true,
      setupFiles: ['./infra/test-runner/seeded-properties.ts', './infra/test-runner/wait-timeout.ts'],
      // A mutant only has to fail, and the search for the smallest failing example can take minutes.
      env: { NO_SHRINKING: '1', WAIT_TIMEOUT_MS: `${waitTimeoutMs}` },
    },
  },
)

process.on('message', (request: TestRequest) => void runTests(request).then((run) => process.send?.(run)))

async function runTests({ file, titles }: TestRequest): Promise<TestRun> {
  const vitest = await starting
  // Otherwise a run whose worker crashes could return the results of the run before.
  vitest.state.filesMap.clear()
  vitest.state.idMap.clear()
  const endings = titles?.map((title) => `${title.replaceAll(/[.*+?^${}()|[\]\\]/g, '\\$&')}$`) ?? []
  const testNamePattern = new RegExp(endings.join('|'))
  const specification = vitest.getRootProject().createSpecification(resolve(file), { testNamePattern })
  const { testModules, unhandledErrors } = await vitest.runTestSpecifications([specification])
  const tests = testModules.flatMap(({ children }) => [...children.allTests()])
  const suites = testModules.flatMap((module) => [module, ...module.children.allSuites()])
  const otherErrors = [...suites.flatMap((suite) => suite.errors()), ...unhandledErrors]
  const errors = [...tests.flatMap((test) => test.result().errors ?? []), ...otherErrors]
  const titlesOf = (state: string): string[] =>
    tests.filter((test) => test.result().state === state).map(({ fullName }) => fullName)
  return {
    passed: titlesOf('passed'),
    failed: titlesOf('failed'),
    hasOtherErrors: otherErrors.length > 0,
    output: errors.map(describeError).join('\n'),
  }
}

/** Errors arrive from a worker as plain objects. */
function describeError(error: unknown): string {
  const { name, message, diff = '', cause } = Object(error) as Partial<Error> & { readonly diff?: string }
  if (message === undefined) return inspect(error)
  return `${name}: ${message}\n${diff}${cause === undefined ? '' : `\nCaused by ${describeError(cause)}`}`
}
