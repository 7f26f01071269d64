import type { Reporter, TestModule } from 'vitest/node'
import { describe } from './mutant.ts'
import { lists } from './mutant-lists.ts'

/**
 * Fails a run if a mutant names a test that its file does not have. Most mutants are run only by hand, and would be missed for a renamed test. Files
 * with failed or skipped tests are not checked, since they may lack some.
 */
export default class RenamedTests implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const catchers = Object.values(lists).flatMap((mutants) => mutants.flatMap(({ caughtBy }) => caughtBy))
    for (const module of modules) {
      const tests = [...module.children.allTests()]
      if (tests.length === 0 || tests.some((test) => test.result().state !== 'passed')) continue
      for (const catcher of catchers) {
        if (catcher.kind !== 'test' || catcher.file !== module.relativeModuleId) continue
        if (tests.some(({ fullName }) => fullName.endsWith(catcher.name))) continue
        console.error(`A mutant in test/mutants names a test that does not exist: ${describe(catcher)}`)
        process.exitCode = 1
      }
    }
  }
}
