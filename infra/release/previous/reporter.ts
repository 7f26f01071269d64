import { writeFileSync } from 'node:fs'
import type { Reporter, TestModule } from 'vitest/node'
import type { TestResult } from './check-results.ts'

/** Writes results.json. Errors outside of tests, as in an import or a hook, appear there as failed tests. */
export default class ResultsFile implements Reporter {
  onTestRunEnd(modules: readonly TestModule[], unhandled: readonly { readonly message: string }[]): void {
    const results: TestResult[] = unhandled.map(({ message }) => ({
      file: 'unhandled',
      title: message,
      state: 'failed',
    }))
    for (const module of modules) {
      const file = module.relativeModuleId
      for (const test of module.children.allTests())
        results.push({ file, title: test.fullName, state: test.result().state })
      for (const suite of [module, ...module.children.allSuites()])
        for (const { message } of suite.errors()) results.push({ file, title: message, state: 'failed' })
    }
    writeFileSync('results.json', JSON.stringify(results))
  }
}
