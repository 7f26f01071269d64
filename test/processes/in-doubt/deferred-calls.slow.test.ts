// Failures while a deferred call that has called another service is in doubt (rule R43).
import { existsSync, rmSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { Cluster, canRunServers } from '../../../infra/servers/cluster.ts'
import { isInstalled } from '../../../infra/servers/fixture.ts'
import { postgresPrograms } from '../../../infra/servers/postgres.ts'
import { verdict } from '../../../infra/servers/verdict.ts'
import { hasCommit, previousCommit, previousVersion } from '../../compatibility/data/released-sources.ts'
import { checkOutPreviousRelease } from '../../hosts/release.ts'
import { Payouts, patience, schema } from './payouts.ts'

describe.skipIf(!canRunServers())('a deferred call in doubt takes effect once', { timeout: 600_000 }, () => {
  test.for(['PostgreSQL', 'MariaDB', 'MySQL'] as const)('if %s crashes', async (kind, { skip }) => {
    if (!isInstalled(kind)) skip(`${kind} is not available.`)
    await using end = new AsyncDisposableStack()
    const system = await Payouts.create(end, end.use(await Cluster.create(['n1'])), { kind, schema })
    await system.cluster.start()
    const [payouts] = await Promise.all([system.start('payouts'), system.start('ledger')])
    for (const doubt of ['after the decision', 'before a vote'] as const) {
      await system.whileInDoubt(payouts, doubt, () => system.database('payouts').restart())
      await system.expectPaidOnce()
    }
  })

  test('if the leader is lost', async () => {
    await using end = new AsyncDisposableStack()
    const cluster = end.use(await Cluster.create())
    const system = await Payouts.create(end, cluster, { schema })
    await cluster.start()
    const [payouts] = await Promise.all([system.start('payouts'), system.start('ledger')])
    for (const doubt of ['after the decision', 'before a vote'] as const) {
      await system.whileInDoubt(payouts, doubt, async () => {
        await expect.poll(() => cluster.leader(), patience).toBeDefined()
        await (await cluster.leader())?.member.kill()
      })
      await system.expectPaidOnce()
      const lost = cluster.members.filter(({ pid }) => pid === undefined)
      expect(lost).toHaveLength(1)
      for (const member of lost) member.start()
      await cluster.ready()
    }
  })

  // The PostgreSQL from npm has no client programs.
  test.skipIf(!existsSync(join(postgresPrograms(), 'pg_dump')))('if a backup of that moment is restored', async () => {
    await using end = new AsyncDisposableStack()
    const cluster = end.use(await Cluster.create(['n1']))
    const [member, backup] = [cluster.member('n1'), join(cluster.folder, 'backup')]
    const system = await Payouts.create(end, cluster, { schema })
    await cluster.start()
    const operator = await cluster.addressFor('alice', '--role', 'operator')
    const runOn = (target: Payouts, ...words: string[]): Promise<string> => {
      const urlOf = (name: string): string => new URL(`/${name}`, target.database(name).server.url).href
      const PATH = [postgresPrograms(), process.env['PATH']].join(delimiter)
      const environment = { PATH, VERDICT_NATS_URL: operator, PAYOUTS: urlOf('payouts'), LEDGER: urlOf('ledger') }
      return verdict(environment, ...words, '--database', 'payouts=PAYOUTS', 'ledger=LEDGER')
    }
    const instances = await Promise.all([system.start('payouts', { BUDGET_MS: '60000' }), system.start('ledger')])
    await system.whileInDoubt(instances[0], 'before a vote', async () => {
      const inDoubt = await system.database('payouts').prepared()
      const group = ['--data-folder', member.store, '--group-file', join(member.data, 'manifest.json')]
      await runOn(system, 'backup', '--to', backup, '--timeout', '30', '--max-pause', '1000', ...group)
      expect(await system.database('payouts').prepared()).toEqual(inDoubt)
    })
    await system.expectPaidOnce()
    await Promise.all([...instances, member].map((one) => one.kill()))
    rmSync(member.data, { recursive: true })

    const restored = await Payouts.create(end, cluster, {})
    await runOn(restored, 'restore', 'n1', '--from', backup, '--folder', member.data, '--yes')
    for (const name of ['payouts', 'ledger']) expect(await restored.database(name).query('table entry')).toEqual([])
    // Skips the lease of the attempt that was running.
    const jobs = await restored.database('payouts').query('update verdict.call set due = now() returning operation')
    expect(jobs).toEqual([{ operation: 'pay' }])
    await cluster.start()
    await Promise.all([restored.start('ledger'), restored.start('payouts')])
    await restored.expectPaidOnce(1)
  })

  test.skipIf(!hasCommit(previousCommit)).for(['PostgreSQL', 'MariaDB'] as const)(
    `on %s, if the server, the called service and the instance that ends the branch run ${previousVersion}`,
    async (kind, { skip }) => {
      if (!isInstalled(kind)) skip(`${kind} is not available.`)
      await using end = new AsyncDisposableStack()
      const cluster = end.use(await Cluster.create(['n1']))
      const old = checkOutPreviousRelease(join(cluster.folder, 'old'), previousCommit)
      const system = await Payouts.create(end, cluster, { kind, schema })
      const { query, prepared } = system.database('payouts')
      await cluster.start({ program: old.verdict.slice(1), environment: old.env })
      const [payouts] = await Promise.all([system.start('payouts'), system.start('ledger', {}, old)])
      for (const [id, doubt] of [
        [1, 'after the decision'],
        [2, 'before an abort'],
      ] as const) {
        await system.whileInDoubt(payouts, doubt, () => payouts.kill())
        const ending = await system.start('payouts', { RUNS_JOBS: 'no' }, old)
        await expect.poll(prepared, patience).toEqual([])
        const steps = await query(`select step from entry where id = ${id}`)
        expect(steps).toEqual(doubt === 'after the decision' ? [{ step: 'pay' }] : [])
        await ending.kill()
        await payouts.start()
        await system.expectPaidOnce()
      }
    },
  )
})
