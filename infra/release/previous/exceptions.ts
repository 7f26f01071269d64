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
  {
    subject: 'examples',
    file: 'test/processes/install/test-runners.slow.test.ts',
    titles: ['the suite passes under node:test'],
    step: 'Run `node --test` with `NODE_ENV=test`',
  },
]

/**
 * The previous release's programs that have `operations` but no `callers`, with the list that each needs. As exceptions
 * they would hide most recipes, so the check applies the upgrade step to them instead.
 */
export const missingCallers: Readonly<Record<string, readonly string[]>> = {
  'docs/guides/{call-chains,nestjs,sentry-and-datadog,testing}.md': ['orders'],
  'docs/guides/typed-operations.md': ['embedded', 'orders'],
  'docs/guides/{outbox,schedules}.md': [],
  'examples/outbox/{books,orders}.ts': [],
  'examples/express-and-nestjs/shop/{email.patch,orders/app.module.ts}': [],
  'examples/express-and-nestjs/swapped/stock/stock.module.ts': ['orders'],
  'examples/locks/inventory.ts': ['jobs', 'nightly', 'restock', 'routing', 'worker'],
  'infra/demo/first-transaction.ts': ['teller'],
  'test/processes/install/test-runners.slow.test.ts': ['orders'],
  'test/processes/readme/card-service.ts': ['cards', 'checkout', 'shop'],
  'test/processes/readme/existing-service.slow.test.ts': [],
  'test/processes/readme/transactions/{inventory,stock}.ts': ['embedded', 'orders'],
  'test/processes/recipes/{errors-and-retries,pg-boss,schedules,service-life}.slow.test.ts': [],
  'test/processes/recipes/isolation.slow.test.ts': ['bank'],
  'test/processes/recipes/{lease-holders,locks}.slow.test.ts': ['restock', 'scripts', 'worker'],
  'test/processes/recipes/outbox-services.slow.test.ts': ['cards', 'checkout', 'orders'],
  'test/processes/recipes/{transactions,typed-operations}.slow.test.ts': ['embedded', 'orders'],
  'test/processes/recipes/{library-programs,without-prepared-transactions.slow.test}.ts': ['orders', 'shop'],
}
