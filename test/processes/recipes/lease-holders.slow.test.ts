// These programs run without requests, so each fault is an outage while they work.
import { expect, test } from 'vitest'
import { until } from '../../../infra/servers/until.ts'
import { file } from './harness/manual.ts'
import { testRecipes } from './harness/recipes.ts'
import type { System } from './harness/system.ts'
import { serveScripts, withPool } from './script-routes.ts'

// The operation takes no lock, so overlapping holders would give out a number twice. Its pause saves CPU time.
const inventory = `${withPool}
  const verdict = await startService({ name: 'inventory', database: pool, callers: ['restock', 'worker'], operations: {
    async add({ sku }) {
      await pool.query('insert into moves select $1, count(*) from moves where sku = $1', [sku])
      await new Promise((resolve) => setTimeout(resolve, 200))
    },
  } })
  ${serveScripts({ renderers: "return (await verdict.service('render').instances()).size" })}`
const leader = file('examples/locks/leader.ts')
const holders = ['restock', 'standby', 'worker']

const running = testRecipes(
  {
    databases: { inventory: { schema: 'create table moves (sku text, number int)' } },
    services: {
      inventory: { code: inventory },
      restock: { code: leader, ready: /leading/ },
      standby: { name: 'restock', code: `console.log('listens')\n${leader}` },
      worker: { code: file('examples/locks/worker.ts'), ready: /working/ },
      render: { code: file('examples/locks/instances.ts') + serveScripts({}) },
    },
  },
  [],
)

async function expectProgress(system: System, sku: string): Promise<void> {
  const count = async () => (await system.database('inventory').query(`select from moves where sku ~ '${sku}'`)).length
  const exited = () => holders.filter((name) => !system.service(name).isRunning)
  const before = await count()
  await until(async () => exited().length > 0 || (await count()) > before + 2)
  expect(exited()).toEqual([])
}

/** Waits until one of these programs has printed a further error. */
async function nextError(system: System, ...names: string[]): Promise<void> {
  const lines = () => names.flatMap((name) => system.service(name).lines)
  const count = () => lines().filter((line) => /^(TransactionAborted|InDoubt|LeaseLost|ClientError)/.test(line)).length
  const before = count()
  await until(() => count() > before)
}

const outages: Record<string, (system: System) => Promise<void>> = {
  async 'the called service was down'(system) {
    const errors = [nextError(system, 'worker'), nextError(system, 'restock', 'standby')]
    await Promise.all([system.service('inventory').stop(), ...errors])
    await system.service('inventory').start()
  },
  'a restart of the database': (system) => system.database('inventory').restart(),
  async 'the Verdict server died during a vote'(system) {
    const member = system.cluster.member('a')
    const { proxy } = system.database('inventory')
    using trap = proxy.before(/prepare transaction/i, () => member.kill().then(() => 'send'))
    await until(() => trap.isHit)
    await nextError(system, 'worker') // of its transaction
    await nextError(system, 'worker') // of its next request for a lock
    await system.cluster.start()
  },
  async 'each leader was paused, with late commits'(system) {
    system.database('inventory').proxy.commitDelayMs = 300
    for (const name of ['restock', 'standby']) {
      system.service(name).signal('SIGSTOP')
      await expectProgress(system, 'tea').finally(() => system.service(name).signal('SIGCONT'))
    }
  },
}

test.for(Object.entries(outages))('leader.ts and worker.ts continue after %s', async ([, outage], { onTestFailed }) => {
  const system = running()
  onTestFailed(() => console.error(system.logs))
  await outage(system)
  await expectProgress(system, 'tea')
  await expectProgress(system, 'shards')
  const repeated = 'select sku, number from moves group by 1, 2 having count(*) > 1'
  expect(await system.database('inventory').query(repeated)).toEqual([])
})

test('instances.ts keeps a server in the list until its process dies', async () => {
  const count = async () => (await running().post('inventory', '/renderers')).body
  await expect.poll(count).toBe(1)
  await running().service('render').stop('SIGKILL')
  await expect.poll(count).toBe(0)
})

test('leader.ts and worker.ts end on SIGTERM', async () => {
  expect(await Promise.all(holders.map((name) => running().service(name).stop()))).toEqual([0, 0, 0])
})
