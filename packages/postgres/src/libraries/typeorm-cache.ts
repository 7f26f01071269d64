// TypeORM stores a cached result under the text and the values of its query, which are the same in every schema.

import { warnOnce } from '@verdict/protocol/internal'
import { settingChangesIn } from '../branch/setting-changes.ts'

interface QueryRunner {
  query: (text: unknown, values?: unknown, ...rest: readonly unknown[]) => unknown
}

const sharedCache =
  "A DataSource of TypeORM has the option cache, and a transaction set a local search_path. The cache does not distinguish schemas, so a cached query can return the rows of another tenant. Remove the option, or put the tenant into the id of each cached query, as in cache: { id: tenant + ':items', milliseconds: 1000 }."

/** The ids of the cached queries may already include the tenant, so the warning does not count as a risk. */
export function warnOfSharedCache(dataSource: { createQueryRunner: (...options: readonly unknown[]) => object }): void {
  const { createQueryRunner } = dataSource
  dataSource.createQueryRunner = (...options) => {
    const runner = Reflect.apply(createQueryRunner, dataSource, options) as QueryRunner
    if (Reflect.get(dataSource, 'queryResultCache')) watchSearchPath(runner)
    return runner
  }
}

function watchSearchPath(runner: QueryRunner): void {
  const { query } = runner
  runner.query = (...args) => {
    const [text, values] = args
    const { local } = settingChangesIn(String(text), Array.isArray(values) ? values : [])
    if (local.includes('search_path')) warnOnce(sharedCache, { code: 'VERDICT_DIFFERS_FROM_POOL', isHarmless: true })
    return Reflect.apply(query, runner, args)
  }
}
