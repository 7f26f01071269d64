import { testFiles, testSets } from './test-sets.ts'

/**
 * The sources that replace functions of Node or depend on its diagnostics channels, each with its tests. Even a minor
 * release of Node can break them. Both are given by the start of their paths.
 */
export const nodePatches: Readonly<Record<string, readonly string[]>> = {
  'packages/client/src/health/current-route.ts': ['packages/http/test/current-route.'],
  'packages/client/src/queue/accept-backlog.ts': ['packages/client/test/accept-backlog.'],
  'packages/client/src/retries/responses.ts': ['test/processes/serializable/memory.'],
  'packages/context/src/retries/': ['test/processes/serializable/memory.'],
  'packages/context/src/': [
    'test/processes/bystanders/inventory.',
    'packages/context/test/',
    'packages/participant/test/session-work.',
    'packages/service/test/protections.',
    'packages/testing/test/code-left-running.',
  ],
  'packages/context/src/bluebird.ts': ['test/processes/libraries/bluebird/'],
  'packages/context/src/escapes/': ['test/processes/escapes/'],
  'packages/http/src/': ['packages/http/test/', 'test/compatibility/dependencies/http.'],
  'packages/participant/src/graceful-shutdown.ts': ['packages/participant/test/graceful-shutdown.'],
  'packages/participant/src/http/': ['packages/http/test/'],
  'packages/participant/src/open-requests.ts': ['packages/participant/test/open-requests.'],
  'packages/runtime/src/nats/cancellable-attempt.ts': ['packages/runtime/test/following/cancellable-attempt.'],
  'packages/runtime/src/simulated/': ['packages/runtime/test/simulated/simulation.', 'packages/cli/test/console.'],
  'packages/testing/src/crash-kit/tapped-operation.ts': ['packages/testing/test/crash-kit/crash-kit.'],
  'packages/testing/src/mock-agents.ts': ['packages/http/test/mocked-services.'],
}

/** Lists the test files of `nodePatches`. */
export function testsOfPatches(): string[] {
  const starts = Object.values(nodePatches).flat()
  return testFiles(...testSets).filter((file) => starts.some((start) => file.startsWith(start)))
}
