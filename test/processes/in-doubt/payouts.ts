// The services `payouts` and `ledger` as real processes, with a deferred call that can be held in doubt (rule R43).
import { expect } from 'vitest'
import type { Cluster } from '../../../infra/servers/cluster.ts'
import {
  behindProxy,
  type DatabaseOptions,
  Fixture,
  type ProxiedDatabase,
  startDatabases,
} from '../../../infra/servers/fixture.ts'
import type { Environment, Process } from '../../../infra/servers/process.ts'
import { currentRelease, type Release } from '../../hosts/release.ts'

/** The entries have no key, so that a second write is visible. */
export const schema = 'create table entry (id int, step varchar(9))'

export const patience = { timeout: 120_000, interval: 200 }

/**
 * Where a payout is held. The branch of `payouts` is prepared in each case. Either `ledger` has not voted, and will
 * vote or lose its branch, or the group has committed and only `ledger` has applied that.
 */
export type Doubt = 'before a vote' | 'before an abort' | 'after the decision'

type ServiceName = 'payouts' | 'ledger'

export class Payouts extends Fixture<ProxiedDatabase> {
  #lastId = 0

  /** Starts the databases on one server. */
  static async create(end: AsyncDisposableStack, cluster: Cluster, options: DatabaseOptions): Promise<Payouts> {
    const { payouts, ledger } = await startDatabases(end, ['payouts', 'ledger'], options)
    return new Payouts(end, cluster, {
      payouts: await behindProxy(end, payouts),
      ledger: await behindProxy(end, ledger),
    })
  }

  async start(name: ServiceName, environment: Environment = {}, release: Release = currentRelease): Promise<Process> {
    const command = [...release.program('loopback-payouts'), name]
    const options = { command, environment: { ...release.env, ...environment }, ready: /^listening/ }
    const instance = await this.createInstance(name, options)
    await instance.start()
    return instance
  }

  /** Defers a payout at this instance, and runs `strike` while it is in doubt. */
  async whileInDoubt(instance: Process, doubt: Doubt, strike: () => Promise<unknown>): Promise<void> {
    const [payouts, ledger] = [this.database('payouts'), this.database('ledger')]
    const [voting, struck] = [Promise.withResolvers<'send' | 'cut'>(), Promise.withResolvers<'cut'>()]
    const id = ++this.#lastId
    using vote = ledger.proxy.before(/prepare transaction|xa prepare/i, () => voting.promise)
    instance.writeLine(String(id))
    await expect.poll(async () => vote.isHit && (await payouts.prepared()).length, patience).toBe(1)
    if (doubt === 'after the decision') {
      using commit = payouts.proxy.before(/commit prepared|xa commit/i, () => struck.promise)
      voting.resolve('send')
      await expect.poll(async () => commit.isHit && (await this.#entries('ledger')), patience).toContain(`${id} book`)
      await strike()
    } else await strike()
    voting.resolve(doubt === 'before an abort' ? 'cut' : 'send')
    struck.resolve('cut')
  }

  /** Waits until no deferred call and no prepared branch is left, and checks that each payout has taken effect once. */
  async expectPaidOnce(count: number = this.#lastId): Promise<void> {
    const { url, query, prepared } = this.database('payouts')
    const table = url.startsWith('mysql:') ? 'verdict_call' : 'verdict.call'
    await expect
      .poll(async () => [await query(`select state from ${table}`), await prepared()], patience)
      .toEqual([[], []])
    const ids = Array.from({ length: count }, (_, index) => index + 1)
    expect(await this.#entries('payouts')).toEqual(ids.flatMap((id) => [`${id} finish`, `${id} pay`]))
    expect(await this.#entries('ledger')).toEqual(ids.map((id) => `${id} book`))
  }

  async #entries(name: ServiceName): Promise<string[]> {
    const rows = await this.database(name).query<{ id: number; step: string }>('select * from entry order by id, step')
    return rows.map(({ id, step }) => `${id} ${step}`)
  }
}
