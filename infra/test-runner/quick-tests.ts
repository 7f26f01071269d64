import { existsSync, globSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

const root = join(import.meta.dirname, '..', '..')
/** Matches the code of a test or its helpers that starts processes or servers, mocks a module, starts the global OpenTelemetry SDK, or changes the global HTTP clients. Such a test needs a separate process. */
const processes =
  /vi\.mock\(|startNodeSdk\(|joinHttp\(|startService[(<]|VerdictServiceOptions|from 'node:child_process'/

/** Tests that start no process, but take long: those of whole systems in memory. */
const long = /node_modules|histories|linearizability|packages\/testing\/test/

/** Whether a test mocks a module, loads it twice or has decorators, so that Vite must transform its sources. */
export function needsTransform(file: string): boolean {
  return /vi\.(mock|resetModules)\(|^@\w+\(/m.test(readFileSync(join(root, file), 'utf8'))
}

/** The tests of these patterns that start no process. */
export function testsInMemory(patterns: readonly string[]): string[] {
  const known = new Map<string, boolean>()
  const startsProcesses = (file: string): boolean => {
    const before = known.get(file)
    if (before !== undefined || !existsSync(file)) return before ?? false
    known.set(file, false) // until it is known, for helpers that import each other
    const text = readFileSync(file, 'utf8')
    const helpers = [...text.matchAll(/from '(\.[^']+)'/g)]
      .map(([, path = '']) => join(dirname(file), path))
      .filter((path) => !path.includes('/src/'))
    const found = processes.test(text) || helpers.some(startsProcesses)
    known.set(file, found)
    return found
  }
  return globSync(patterns, { cwd: root }).filter((file) => !startsProcesses(join(root, file)))
}

/** The tests of packages that start no process, and one seed of each simulator: `npm test -- --mode quick`. */
export function quickTests(): string[] {
  return testsInMemory([
    'packages/*/test/**/*.test.ts',
    'test/protocol/transcripts.test.ts',
    'test/simulation/one-seed.test.ts',
  ]).filter((file) => !long.test(file))
}
