// Updates under a named lock of Verdict or etcd. Only Verdict fences the updates.
import { database, readNumber, statements, sumItems } from './database.ts'
import { expectCount, repeat, serve, settings, type Workload } from './harness.ts'

/** The holder of a lock passes each of its updates to this function. */
type Guard = (update: () => Promise<void>) => Promise<unknown>

type WithLock = (name: string, lane: number, work: (guard: Guard) => Promise<void>) => Promise<void>

/** The most that a case has in flight. */
const maxLanes = 16
const etcdLeaseSeconds = 60

async function startVerdict(): Promise<WithLock> {
  const { startService } = await import('verdict')
  const verdict = await startService({ name: settings.name, database: database.pool })
  return async (name, _lane, work) => {
    await using lease = await verdict.lock(name)
    await work((update) => lease.transaction(update))
  }
}

/**
 * The mutex of etcd's Go client, because the lock of the package `etcd3` cannot wait. Each waiter puts a key under the
 * lease of its lane, and watches the key that was created before its own.
 */
async function startEtcd(): Promise<WithLock> {
  const { Etcd3 } = await import('etcd3')
  const client = new Etcd3({ hosts: settings.etcdUrl ?? '' })
  const leases = await Promise.all(Array.from({ length: maxLanes }, () => client.lease(etcdLeaseSeconds).grant()))
  const waitForDeletion = (key: Buffer, afterRevision: string): Promise<void> =>
    new Promise((resolve) => {
      const watcher = client
        .watch()
        .key(key)
        .startRevision(`${Number(afterRevision) + 1}`)
        .watcher()
      watcher.once('delete', () => {
        resolve()
        void watcher.cancel()
      })
    })
  return async (name, lane, work) => {
    const lease = leases[lane] ?? ''
    const key = Buffer.from(`${name}/${lease}`)
    const waiters = { key: Buffer.from(`${name}/`), range_end: Buffer.from(`${name}0`) } // 0 follows the slash
    const newestFirst = { ...waiters, sort_target: 'Create', sort_order: 'Descend' } as const
    const { header, responses } = await client.kv.txn({
      success: [{ request_put: { key, lease } }, { request_range: { ...newestFirst, limit: 2 } }],
    })
    let [previous, revision] = [responses[1]?.response_range.kvs[1], header.revision]
    while (previous !== undefined) {
      await waitForDeletion(previous.key, revision)
      const earlier = await client.kv.range({
        ...newestFirst,
        limit: 1,
        max_create_revision: Number(header.revision) - 1,
      })
      previous = earlier.kvs[0]
      revision = earlier.header.revision
    }
    await work((update) => update())
    await client.kv.deleteRange({ key })
  }
}

const withLock = await (settings.isPeer ? startEtcd() : startVerdict())
const heldItems = new Set<number>()
let updates = 0

/** Reads and writes without a row lock, so an update is lost if the next holder starts too early. */
async function increment(id: number): Promise<void> {
  await database.query(statements.setItem, [(await readNumber(statements.readItem, [id])) + 1, id])
}

function updateUnderLock(id: number, lane: number, size: number): Promise<void> {
  return withLock(`${settings.name}/${id}`, lane, async (guard) => {
    if (heldItems.has(id)) throw new Error(`The lock of item ${id} has two holders.`)
    heldItems.add(id)
    for (let index = 0; index < size; index += 1) await guard(() => increment(id))
    updates += size
    heldItems.delete(id)
  })
}

function workload(itemOf: (lane: number) => number): Workload {
  return {
    run: (load) => repeat(load, (lane) => updateUnderLock(itemOf(lane), lane, load.size ?? 1)),
    audit: () => expectCount('updates', updates, sumItems),
  }
}

await serve({ free: workload((lane) => lane + 1), contended: workload(() => 1) })
