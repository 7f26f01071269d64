import { globSync } from 'node:fs'
import { join } from 'node:path'

const root = join(import.meta.dirname, '..', '..')

/** The sets of test files. `npm test` runs the first, and `npm test -- --mode NAME` any other. */
export const testSets = ['quick', 'integration', 'slow', 'versions', 'image', 'applications'] as const
export type TestSet = (typeof testSets)[number]

/** Returns the set of a test file, which depends only on its path from the root of the repository. */
export function setOf(file: string): TestSet {
  if (file.startsWith('test/compatibility/dependencies/')) return 'versions'
  if (file.startsWith('test/deployment/image/')) return 'image'
  if (file.startsWith('test/applications/')) return file.includes('/harness/') ? 'quick' : 'applications'
  if (file.endsWith('.slow.test.ts')) return 'slow'
  if (file.endsWith('.integration.test.ts')) return 'integration'
  return /^(?:packages|services|test\/smoke|test\/repository)\//.test(file) ? 'quick' : 'integration'
}

/** Whether a test file puts an upper bound on real time, so that no other file may run beside it. */
export function isTimed(file: string): boolean {
  return /\.timed(?:\.integration|\.slow)?\.test\.ts$/.test(file)
}

/** Lists the test files of these sets, by their paths from the root of the repository. */
export function testFiles(...sets: readonly TestSet[]): string[] {
  // The install test copies this project, and runs its tests there.
  const exclude = ['**/node_modules', 'test/processes/install/project']
  return globSync(['{packages,services}/*/test/**/*.test.ts', 'test/**/*.test.ts'], { cwd: root, exclude })
    .map((file) => file.replaceAll('\\', '/'))
    .filter((file) => sets.includes(setOf(file)))
    .sort()
}
