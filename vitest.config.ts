import { availableParallelism } from 'node:os'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { ConfigEnv, TestProjectInlineConfiguration, ViteUserConfig } from 'vitest/config'
import { parseCLI } from 'vitest/node'
import { fastStart, roomToCompute } from './infra/servers/fast-start.ts'
import { startOptions } from './infra/servers/process.ts'
import { needsOwnProcess, needsTransform } from './infra/test-runner/isolation.ts'
import { OrderOfFiles } from './infra/test-runner/order-of-files.ts'
import { isTimed, setOf, testFiles, testSets } from './infra/test-runner/test-sets.ts'

/** A test that takes longer is considered to hang. It is generous, because a busy machine must not fail a test. */
const testTimeout = 180_000

/** There are more workers than processors, because tests with servers spend about a third of their time waiting. */
const usualLimits = { maxWorkers: Math.ceil(availableParallelism() * 1.5) + 1, testTimeout }
/** A slow test runs a whole system or installs a project, and so needs about one processor. */
const slowLimits = { maxWorkers: availableParallelism(), testTimeout: 3 * testTimeout }

/** Vitest starts a group of projects when the group before it has ended. */
const alone = { maxWorkers: 1, sequence: { groupOrder: 1 } }

/** A set decides when a file runs, and a project decides how. `npm test -- --project raft` runs one project. */
const projectFolders = {
  raft: 'packages/raft/test/',
  versions: 'test/compatibility/dependencies/',
  image: 'test/deployment/image/',
  simulation: 'test/simulation/',
  model: 'test/protocol/',
  conformance: 'packages/testing/test/conformance/',
  'end-to-end': 'test/processes/end-to-end/',
}
/**
 * Projects whose files each get a process. Services that fail on purpose leave operations and connections behind, and
 * neither `joinHttp` nor the mock of a module can be undone.
 */
const isolated = ['servers', 'end-to-end', 'transformed', 'timed']
/** Projects whose files only compute, in simulated time. */
const simulated = ['model', 'simulation']
/** Projects whose tests start hundreds of processes. */
const startsProcesses = ['servers', 'end-to-end', 'timed']

function projectOf(file: string): string {
  if (isTimed(file)) return 'timed'
  if (setOf(file) === 'applications') return 'applications'
  const [name] = Object.entries(projectFolders).find(([, folder]) => file.startsWith(folder)) ?? []
  if (name !== 'versions' && needsTransform(file)) return 'transformed'
  return name ?? (needsOwnProcess(file) ? 'servers' : 'unit')
}

/** Node runs the sources itself, which takes half as long in a process that is used once. Only mocks need Vite. */
const native = { experimental: { viteModuleRunner: false, nodeLoader: false } }
const nativeOptions = [
  ...startOptions,
  `--import=${pathToFileURL(join(import.meta.dirname, 'infra', 'test-runner', 'quiet-imports.ts')).href}`,
]

function project(name: string, include: string[], limits: typeof usualLimits): TestProjectInlineConfiguration {
  const isTransformed = name === 'transformed'
  const isolate = isolated.includes(name)
  return {
    extends: true,
    test: {
      name,
      include,
      isolate,
      ...limits,
      ...(name === 'timed' && alone),
      execArgv: [...(isTransformed ? fastStart : nativeOptions), ...(isolate ? [] : roomToCompute)],
      // At a low priority a test takes several times as long on a busy machine.
      ...(simulated.includes(name) && {
        setupFiles: ['./infra/test-runner/low-priority.ts'],
        testTimeout: 6 * testTimeout,
      }),
      ...(startsProcesses.includes(name) && { globalSetup: './infra/test-runner/bundled-packages.ts' }),
      // Each file runs three copies of its application at the same time.
      ...(name === 'applications' && { ...alone, globalSetup: './test/applications/harness/pack-once.ts' }),
      ...(!isTransformed && native),
    },
  }
}

/** Finds the test files of every set whose path contains the argument, as Vitest's own filter does. */
function findFiles(path: string, files: readonly string[]): string[] {
  const part = path.replace(/^\.\/|:\d+$/g, '').toLowerCase()
  const found = files.filter((file) => (part.startsWith('/') ? resolve(file) : file).toLowerCase().includes(part))
  if (found.length === 0) throw new Error(`No test file matches ${path}. Paths begin at the root of the repository.`)
  return found
}

/** Chooses the files of a run. Without `--mode`, Vitest's mode is `test`. */
function chooseFiles(mode: string, paths: readonly string[], hasProject: boolean): string[] {
  const set = testSets.find((name) => name === mode)
  if (set === undefined && mode !== 'test')
    throw new Error(`--mode is ${mode}: expected one of ${testSets.join(', ')}.`)
  if (paths.length === 0)
    return set === undefined && hasProject ? testFiles('quick', 'integration') : testFiles(set ?? 'quick')
  const all = testFiles(...testSets)
  const files = paths.flatMap((path) => {
    // A mode narrows a folder down to its set, but never hides the only files that a path names.
    const found = findFiles(path, all)
    const inSet = found.filter((file) => setOf(file) === set)
    return inSet.length > 0 ? inSet : found
  })
  return [...new Set(files)]
}

export default function configure({ mode }: ConfigEnv): ViteUserConfig {
  const { filter, options } = parseCLI(['vitest', ...process.argv.slice(2)], { allowUnknownOptions: true })
  const files = chooseFiles(mode, filter, options.project !== undefined)
  const limits = files.some((file) => setOf(file) === 'slow') ? slowLimits : usualLimits
  const isDefaultRun = mode === 'test' && filter.length === 0 && options.project === undefined
  return {
    oxc: { decorator: { legacy: true } },
    ssr: { resolve: { conditions: ['@verdict/source'] } },
    test: {
      projects: [...Map.groupBy(files, projectOf)].map(([name, include]) => project(name, include, limits)),
      globalSetup: './infra/test-runner/setup.ts',
      setupFiles: [
        ...(filter.length === 0 ? ['./infra/test-runner/quiet-stderr.ts'] : []),
        './infra/test-runner/seeded-properties.ts',
        './infra/test-runner/stalls.ts',
        './infra/test-runner/wait-timeout.ts',
      ],
      reporters: [
        'minimal',
        './infra/test-runner/progress.ts',
        './infra/test-runner/early-failures.ts',
        ...(mode === 'test' ? [] : ['./infra/test-runner/file-times.ts']),
        ['./infra/test-runner/closing-line.ts', { namesOtherSets: isDefaultRun }],
      ],
      sequence: { sequencer: OrderOfFiles },
      allowOnly: false,
      hookTimeout: testTimeout,
      expect: { poll: { timeout: 60_000 } },
    },
  }
}
