import { describe, expect, test } from 'vitest'
import { isInstalled } from '../../../infra/servers/fixture.ts'
import { type Service, Stage } from './stage.ts'
import { inMemory, onLmdb, onMysql, onPostgres } from './stores.ts'

const stores = Object.entries({
  'in memory': inMemory,
  'on LMDB': onLmdb,
  'on PostgreSQL': onPostgres,
  ...(isInstalled('MySQL') && { 'on MySQL': onMysql('MySQL') }),
  ...(isInstalled('MariaDB') && { 'on MariaDB': onMysql('MariaDB') }),
})

describe.each(stores)('%s', (_, start) => {
  test('an attempt in doubt stores nothing, and counts as interrupted after the abort (R43)', async () => {
    await using end = new AsyncDisposableStack()
    const stage = await Stage.start(end, await start(end), { settings: { callBudgetMs: 3_000 } })
    let hasVoted = false
    stage.isLost = ({ type }) => (hasVoted ||= type === 'vote')
    const job = await stage.defer((name, { on }) =>
      on<Service>('ledger').run(stage.step(name, () => stage.ledger.add(name))),
    )
    await expect.poll(() => stage.errors.join(), { timeout: 120_000 }).toContain('is not known yet')
    expect(await stage.store.resource.inDoubt(0, 10)).toHaveLength(1)
    expect([job.runs, await stage.store.value(job.name), (await stage.find(job))?.code]).toEqual([1, 0, undefined])
    stage.isLost = undefined
    await expect.poll(() => job.runs, { timeout: 120_000 }).toBe(2)
    expect(await stage.ending(job)).toEqual({ state: 'done', runs: 2, market: 1, ledger: 1 })
    expect(stage.errors.join()).toContain('never finished')
  })
})
