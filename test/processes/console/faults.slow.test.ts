import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { LeaseUnavailable } from '@verdict/client'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { whyNoNatsServer } from '../../../infra/servers/nats.ts'
import { ended } from '../../../infra/servers/process.ts'
import { query } from '../../../infra/servers/query.ts'
import type { GroupStatus } from '../../../packages/cli/src/commands/status.ts'
import { type FaultyShop, type ServiceName, startFaultyShop } from './faulty-shop.ts'
import { OperatorTools, type Shown, type ToolName, toolNames } from './operator-tools.ts'
import type { ShopService } from './shop-services.ts'

const stack = new AsyncDisposableStack()
let shop: FaultyShop
let tools: OperatorTools

interface Fault {
  readonly name: string
  cause(): Promise<unknown>
  /** What every tool must report, and what it must tell the operator to do. */
  readonly problem: RegExp
  readonly action: RegExp
  /** Default `act`. */
  readonly level?: 'wait'
  /** Follows the advice in the text of the finding. */
  repair(text: string): Promise<unknown>
}

/**
 * Each of these faults has its own service or lock, so they happen at the same time. `stock` takes part in every order,
 * and has no fault.
 */
const faults: readonly Fault[] = [
  {
    name: 'database stopped',
    cause: () => shop.serverOf('invoices').kill(),
    problem: /invoices.*ECONNREFUSED/,
    action: /Check that the server is running/,
    repair: () => shop.serverOf('invoices').restart(),
  },
  {
    name: 'database read-only',
    cause: () => restartArchive('standby'),
    problem: /archive.*It is a standby/,
    action: /Connect to the primary, or promote this one.*The server is running, but/,
    repair: () => restartArchive('primary'),
  },
  {
    name: 'idle service killed without prepared branches',
    async cause() {
      shop.processOf('coupons').kill('SIGKILL')
      await ended(shop.processOf('coupons'))
      expect(await preparedIn('coupons')).toBe(0)
    },
    problem: /The coupons service is not running/,
    action: /Start coupons\..*verdict service retire coupons/,
    repair: () => shop.start('coupons'),
  },
  {
    name: 'service killed with prepared branches',
    async cause() {
      shop.processOf('payments').kill('SIGUSR2')
      shop.rush('payments')
      await ended(shop.processOf('payments'))
      expect(await preparedIn('payments')).toBeGreaterThan(0)
    },
    problem: /The payments service is not running/,
    action: /Start payments or its database\.(?!.*retire).*Do not commit or roll back prepared transactions manually/,
    async repair() {
      await shop.start('payments')
      await expect.poll(() => preparedIn('payments'), { interval: 500 }).toBe(0)
    },
  },
  {
    name: 'service frozen',
    async cause() {
      shop.processOf('shipping').kill('SIGSTOP')
      shop.rush('shipping')
    },
    problem: /The shipping service is connected to NATS but does not answer/,
    action: /If the process hangs or is paused, restart it/,
    repair: async () => shop.processOf('shipping').kill('SIGCONT'),
  },
  {
    name: 'NATS permission to receive calls withdrawn',
    cause: () => shop.withdraw('ratings', (subject, use) => use === 'subscribe' && subject.includes('.call.')),
    problem: /The ratings service lacks a NATS permission.*\.call\.ratings/,
    action: /Grant this NATS permission to the login of ratings/,
    repair: () => shop.withdraw('ratings', () => false),
  },
  {
    name: 'NATS permission to vote withdrawn',
    async cause() {
      await shop.withdraw('loyalty', (subject, use) => use === 'publish' && subject.includes('.vote.'))
      shop.rush('loyalty')
    },
    problem: /The loyalty service is connected to NATS but does not answer/,
    action: /Check the log of loyalty\. If it reports a missing NATS permission, grant it/,
    repair: () => shop.withdraw('loyalty', () => false),
  },
  {
    name: 'lock convoy',
    async cause() {
      await shop.reports.lock('closing')
      const waiters = Array.from({ length: 12 }, () => shop.checkout.lock('closing', { waitMs: 2_000 }))
      await Promise.all(waiters.map((waiter) => expect(waiter).rejects.toThrow(LeaseUnavailable)))
    },
    problem: /12 attempts to acquire the lock closing timed out, while reports holds it/,
    action: /verdict lock end closing --by NAME --because TEXT/,
    repair: () => decide('lock', 'end', 'closing'),
  },
  {
    name: 'row lock held by a forgotten session',
    async cause() {
      const session = new pg.Client(shop.databaseOf('counters').url)
      session.on('error', () => undefined) // the repair ends the session
      stack.defer(() => session.end())
      await session.connect()
      await session.query('begin; select from counter for update')
      shop.rush('counters')
    },
    problem: /have failed in counters \(lock-timeout\)/,
    action: /holder of the lock in the database of counters.*Never end a prepared transaction.*end that session/,
    repair: () =>
      query(
        shop.serverOf('counters'),
        "select pg_terminate_backend(pid) from pg_stat_activity where query like 'begin; select from counter%'",
      ),
  },
  {
    name: 'failing job',
    cause: () =>
      shop.checkout.transaction(async (tx) => {
        tx.after<ShopService>('mailer').send(null)
      }),
    problem: /A deferred call of mailer has failed \d times: send/,
    action: /verdict call retry.*verdict call show mailer \S+/,
    level: 'wait',
    async repair(text) {
      const [, key = ''] = /verdict call show mailer ([^\s`]+)/.exec(text) ?? []
      expect((await tools.run('call', 'show', 'mailer', key)).out).toContain('relation "mail" does not exist')
      await query(shop.databaseOf('mailer'), 'create table mail ()')
      await tools.run('call', 'retry', 'mailer', key) // it finds nothing if the next attempt has come first
      await expect.poll(() => query(shop.databaseOf('mailer'), 'select from mail'), { interval: 500 }).toHaveLength(1)
    },
  },
]

const majorityLost: Fault = {
  name: 'majority lost',
  cause: () => Promise.all(shop.replicas.slice(0, 2).map((replica) => replica.kill())),
  problem: /cannot commit: 2 of 3 replicas do not answer/,
  action: /Start n1 or n2\./,
  repair: () => Promise.all(shop.replicas.slice(0, 2).map((replica) => replica.start())),
}

describe.skipIf(whyNoNatsServer())('status, doctor and the console', () => {
  beforeAll(async () => {
    shop = await startFaultyShop(stack)
    tools = new OperatorTools(shop.operatorUrl, shop.consoleLink)
  })
  afterAll(() => stack.disposeAsync())

  test('stay green while half of all orders are refused as sold out', async () => {
    await expect.poll(() => tools.reportedAborts('sold-out'), { interval: 1_000 }).toBeGreaterThanOrEqual(10)
    await expectGreen({ mayAlarm: () => false })
    const { committed, soldOut } = shop.orders
    expect(soldOut).toBeGreaterThanOrEqual(0.4 * (committed + soldOut))
  })

  test('name the service and the action for each fault within 30 s', async () => {
    await Promise.all([expectDiagnosis(faults), ...faults.map((fault) => fault.cause())])
    await Promise.all([expectPrinted('status', 0, faults), expectPrinted('doctor', 1, faults)])
  })

  test('do not report a retired service until it is restored, unless transactions need it', async () => {
    const healthOf = async (service: string): Promise<string | undefined> => {
      const { services } = JSON.parse((await tools.run('status', '--json')).out) as GroupStatus
      return services?.find(({ name }) => name === service)?.health
    }
    await Promise.all(['coupons', 'payments'].map((service) => decide('service', 'retire', service)))
    await Promise.all([
      expect.poll(() => healthOf('coupons'), { interval: 500 }).toBe('retired'),
      watchAll(
        60,
        (found) =>
          found.some(({ text, level }) => level === 'act' && /payments service is retired, but/.test(text)) &&
          found.every(({ text }) => !text.includes('coupons')),
      ),
    ])
    for (const service of ['coupons', 'payments'])
      expect(await tools.run('service', 'restore', service)).toMatchObject({ code: 0 })
    await expect.poll(() => healthOf('coupons'), { interval: 500 }).toBe('unhealthy')
  })

  test('are green again after the repairs', async () => {
    const { console: shown } = await watchAll(60, (found) => faults.every((fault) => found.some(isAbout(fault))), {
      only: 'console',
    })
    // One at a time, because NATS may reject a login while it reloads its users.
    for (const fault of faults) await fault.repair(shown?.find(isAbout(fault))?.text ?? '')
    await expectGreen()
  })

  test('name the replicas to start when the majority is lost, and are green again afterwards', async () => {
    // Few orders wait for the majority, because many failed ones would be reported for another 20 s.
    shop.orderEvery(4_000)
    await Promise.all([expectDiagnosis([majorityLost]), majorityLost.cause()])
    await majorityLost.repair('')
    shop.orderEvery()
    await expectGreen({ mayAlarm: () => true })
    await Promise.all([expectPrinted('status', 0, [{ problem: /^All is well/ }]), expectPrinted('doctor', 0, [])])
  })
})

function isAbout({ problem, action, level }: Fault): (shown: Shown) => boolean {
  return (shown) => shown.level === (level ?? 'act') && problem.test(shown.text) && action.test(shown.text)
}

/**
 * Within 30 s every tool must show all these faults, and nothing else that needs an operator. No failure may count
 * against `stock`.
 */
async function expectDiagnosis(caused: readonly Fault[]): Promise<void> {
  await watchAll(30, (found) => {
    const others = found.filter((shown) => !caused.some((fault) => isAbout(fault)(shown)))
    const missing = caused.filter((fault) => !found.some(isAbout(fault)))
    return missing.length === 0 && others.every(({ key, level }) => level !== 'act' && key !== 'errors stock')
  })
}

async function expectGreen(options?: WatchOptions): Promise<void> {
  const { committed } = shop.orders
  await watchAll(90, (found) => found.length === 0 && shop.orders.committed > committed, options)
}

/** Runs the real program until it prints these problems, and checks its exit code. */
async function expectPrinted(command: string, code: number, all: readonly Pick<Fault, 'problem'>[]): Promise<void> {
  const read = async () => {
    const { code, out } = await tools.runProcess(command)
    return { code, out, missing: all.filter(({ problem }) => !problem.test(out.replaceAll('\n', ' '))) }
  }
  await expect.poll(read).toEqual({ code, out: expect.any(String), missing: [] })
}

interface WatchOptions {
  readonly only?: ToolName
  /** Whether a finding may ask for action at any time. By default all may, except those about `stock`. */
  readonly mayAlarm?: (shown: Shown) => boolean
}

/**
 * Polls the tools until each has shown findings that are right, and returns these. The time is counted in ticks of a
 * timer, so it passes more slowly while the machine is too busy to run this process.
 */
async function watchAll(
  seconds: number,
  isRight: (found: readonly Shown[]) => boolean,
  { only, mayAlarm = ({ key }) => !key.includes('stock') }: WatchOptions = {},
): Promise<Partial<Record<ToolName, readonly Shown[]>>> {
  let ticks = 0
  using _timer = setInterval(() => {
    ticks += 1
  }, 50)
  const watch = async (tool: ToolName): Promise<readonly [ToolName, readonly Shown[]]> => {
    for (;;) {
      const found = await tools.findings(tool)
      const alarms = found.filter((shown) => shown.level === 'act' && !mayAlarm(shown))
      expect(alarms, `false alarms of ${tool}`).toEqual([])
      if (ticks > seconds * 20) expect.fail(`After ${seconds} s, ${tool} shows ${JSON.stringify(found, null, 2)}`)
      if (isRight(found)) return [tool, found]
      await sleep(1_000)
    }
  }
  return Object.fromEntries(await Promise.all((only === undefined ? toolNames : [only]).map(watch)))
}

/** Runs a command that needs a name and a reason. */
async function decide(...args: readonly string[]): Promise<void> {
  const { code, err } = await tools.run(...args, '--by', 'alice', '--because', 'repair', '--yes')
  expect(code, err).toBe(0)
}

/** Restarts the server of `archive` as a standby, as after a failover, or as a primary. */
async function restartArchive(role: 'standby' | 'primary'): Promise<void> {
  const server = shop.serverOf('archive')
  const [{ folder = '' } = {}] = await query<{ folder?: string }>(
    server,
    "select current_setting('data_directory') as folder",
  )
  if (role === 'standby') writeFileSync(join(folder, 'standby.signal'), '')
  else rmSync(join(folder, 'standby.signal'))
  await server.restart()
}

async function preparedIn(database: ServiceName): Promise<number> {
  return (await query(shop.serverOf(database), 'select from pg_prepared_xacts where database = $1', [database])).length
}
