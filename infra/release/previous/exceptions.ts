import type { Subject } from './subjects.ts'

/** Documented code of the previous release that fails on purpose. */
export interface Exception {
  readonly subject: Subject
  /** The test file or the page, in the commit of the previous release. */
  readonly file: string
  /** Parts of the titles of the failures. Each must match at least one. */
  readonly titles: readonly string[]
  /** A part of the table row with the upgrade step, in the changelog's section for this version. */
  readonly step: string
}

/** Add an exception only if users gain from the break. Empty the list when the previous release changes. */
export const exceptions: readonly Exception[] = [
  {
    subject: 'names',
    file: 'test/repository/public-names.txt',
    titles: ['(deprecated)'],
    step: 'The deprecated names',
  },
  {
    subject: 'names',
    file: 'test/repository/public-names.txt',
    titles: ['forbidNested', 'NestedCallError', 'OperationScope', 'operationScope', 'outsideOperations'],
    step: '`operationScope`',
  },
  {
    subject: 'names',
    file: 'test/repository/public-names.txt',
    titles: ['VerdictModuleOptions', 'VerdictModuleAsyncOptions'],
    step: '`VerdictModuleOptions`',
  },
  {
    subject: 'recipes',
    file: 'test/processes/recipes/outbox.slow.test.ts',
    titles: ['a call with one attempt is not repeated after its database crashed'],
    step: 'The words "for good"',
  },
  {
    subject: 'examples',
    file: 'test/processes/readme/bank-example.slow.test.ts',
    titles: ['the bank is overdrawn only without isolationLevel'],
    step: 'the retry that `isolationLevel` implied',
  },
]
