import { globSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { type ConfigEnv, configDefaults, type TestProjectInlineConfiguration, type ViteUserConfig } from 'vitest/config'
import { fastStart, roomToCompute } from './infra/servers/fast-start.ts'
import { startOptions } from './infra/servers/process.ts'
import { OrderOfFiles } from './infra/test-runner/order-of-files.ts'
import { needsTransform, quickTests, testsInMemory } from './infra/test-runner/quick-tests.ts'
import { slowTests, usualTests } from './infra/test-runner/slow-tests.ts'

/** After so long a test hangs. A busy machine, on which a server needs 10 s to start, must not fail one. */
const testTimeout = 180_000

/** The parts of `npm test`, each of which can be run alone: `npm test -- --project raft`. The rest is in `unit` if it runs in memory, else in `servers`. */
const parts = {
  raft: 'packages/raft/test/**/*.test.ts',
  released: 'test/released/**/*.test.ts',
  simulation: 'test/simulation/**/*.test.ts',
  model: 'test/protocol/*.test.ts',
  conformance: 'packages/testing/test/conformance/**/*.test.ts',
  'end-to-end': 'test/processes/end-to-end/**/*.test.ts',
}
const others = ['{packages,services}/*/test/**/*.test.ts', 'test/{hosts,lab,mutants,processes,repository}/**/*.test.ts']
/** Released programs that call `joinHttp`, which changes their process permanently. */
const joiningHttp = 'test/released/**/*.http.test.ts'
/** Tests of a project that the test of installing makes, and runs there. */
const installed = 'test/processes/install/project/**'

/** Each of these needs a separate process: in a shared one, the module would be loaded already, or be the wrong one. */
const transformed = globSync(['{packages,services}/*/test/**/*.test.ts', 'test/processes/**/*.test.ts'], {
  cwd: import.meta.dirname,
}).filter(needsTransform)

/** More than there are processors, because tests with servers spend about a third of their time waiting. */
const maxWorkers = Math.ceil(availableParallelism() * 1.5) + 1

/** Node runs the sources itself, which takes half as long in a process that is used once. Only mocks need Vite, or a parser of vitest's, for that. */
const native = { experimental: { viteModuleRunner: false, nodeLoader: false } }
const nativeOptions = [
  ...startOptions,
  `--import=${pathToFileURL(join(import.meta.dirname, 'infra', 'test-runner', 'quiet-imports.ts')).href}`,
]

interface PartOptions {
  readonly exclude?: readonly string[]
  /** Whether each file gets a separate process. Otherwise files share processes, each of which loads the modules once. */
  readonly isolate?: boolean
  /** Whether its files only compute, in simulated time. */
  readonly simulated?: boolean
}

/** Parts whose tests start processes by the hundred. */
const startsProcesses = ['servers', 'end-to-end']

function part(
  name: string,
  include: readonly string[],
  { exclude = [], isolate = false, simulated = false }: PartOptions = {},
): TestProjectInlineConfiguration {
  const isTransformed = name === 'transformed'
  return {
    extends: true,
    test: {
      name,
      include: [...include],
      exclude: [...configDefaults.exclude, installed, ...exclude, ...(isTransformed ? [] : transformed)],
      maxWorkers,
      isolate,
      execArgv: [...(isTransformed ? fastStart : nativeOptions), ...(isolate ? [] : roomToCompute)],
      // At a low priority a test takes several times as long on a busy machine.
      ...(simulated && { setupFiles: ['./infra/test-runner/low-priority.ts'], testTimeout: 6 * testTimeout }),
      ...(startsProcesses.includes(name) && { globalSetup: './infra/test-runner/bundled-packages.ts' }),
      ...(!isTransformed && native),
    },
  }
}

const simulated = ['model', 'simulation']
const inMemory = testsInMemory(others)
const everything = [
  part('unit', inMemory, { exclude: Object.values(parts) }),
  // Services that fail on purpose leave operations and connections behind, which the next file would find in its process.
  part('servers', others, { exclude: [...Object.values(parts), ...inMemory], isolate: true }),
  part('transformed', transformed, { isolate: true }),
  ...Object.entries(parts).map(([name, files]) =>
    part(name, [files], {
      exclude: [joiningHttp],
      isolate: name === 'end-to-end',
      simulated: simulated.includes(name),
    }),
  ),
  part('released-http', [joiningHttp], { isolate: true }),
]

/** A slow test runs a whole system or installs a project, and so needs about one processor. */
const slowLimits = { maxWorkers: availableParallelism(), testTimeout: 3 * testTimeout }

function everythingExcept(files: readonly string[], limits?: typeof slowLimits): TestProjectInlineConfiguration[] {
  return everything.map(({ test, ...project }) => ({
    ...project,
    test: { ...test, ...limits, exclude: [...(test?.exclude ?? []), ...files] },
  }))
}

/** What `npm test -- --mode NAME` runs. Vitest's default mode is `test`. */
const modes: Readonly<Record<string, () => TestProjectInlineConfiguration[]>> = {
  test: () => everythingExcept(slowTests()),
  slow: () => everythingExcept(usualTests(), slowLimits),
  quick: () => {
    const files = quickTests()
    return [
      part('quick', files),
      part(
        'transformed',
        transformed.filter((file) => files.includes(file)),
      ),
    ]
  },
  versions: () => [part('versions', ['test/versions/**/*.test.ts'])],
  image: () => [part('image', ['test/deployment/image.test.ts'])],
}

const config: ViteUserConfig = {
  oxc: { decorator: { legacy: true } },
  ssr: { resolve: { conditions: ['@verdict/source'] } },
  test: {
    globalSetup: './infra/test-runner/setup.ts',
    setupFiles: [
      './infra/test-runner/seeded-properties.ts',
      './infra/test-runner/stalls.ts',
      './infra/test-runner/wait-timeout.ts',
    ],
    reporters: [
      'default',
      './infra/test-runner/early-failures.ts',
      './infra/test-runner/file-times.ts',
      './infra/test-runner/closing-line.ts',
    ],
    sequence: { sequencer: OrderOfFiles },
    allowOnly: false,
    testTimeout,
    hookTimeout: testTimeout,
    expect: { poll: { timeout: 60_000 } },
  },
}

export default function configure({ mode }: ConfigEnv): ViteUserConfig {
  const projects = modes[mode]?.()
  if (projects === undefined) throw new Error(`--mode is ${mode}: expected one of ${Object.keys(modes).join(', ')}.`)
  return { ...config, test: { ...config.test, projects } }
}
