/**
 * Adds elements to a set that two databases have: reads it there without locks, pauses, and writes it back with one
 * more, all under one lock. Prints `holding` when it has read, and each element once that is committed. With `guarded`
 * as its argument the lease stands in the commit.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { isLeaseLost, isTransactionAborted, LeaseUnavailable } from '@verdict/client'
import { query } from '../../../infra/servers/query.ts'
import { isUnavailable, startClient } from '../bench/common/client.ts'
import type { SetStore } from './set-store.ts'

const [, , kind, name, pauseMs, north, south] = process.argv
const databases = [north, south].map((url = '') => ({ url }))
const verdict = await startClient({ name: 'writer', leaseTtlMs: 2_000 })

for (let made = 1; ; made += 1) {
  try {
    await using lease = await verdict.lock('set')
    const sets = await Promise.all(
      databases.map((database) => query<{ members: string[] }>(database, 'select * from member_set')),
    )
    const members = sets.map(([row]) => row?.members ?? [])
    console.log('holding')
    await sleep(Number(pauseMs))
    const element = `${name}-${made}`
    await (kind === 'guarded' ? lease : verdict).transaction(async (tx) => {
      await tx.on<SetStore>('north').store([...(members[0] ?? []), element])
      await tx.on<SetStore>('south').store([...(members[1] ?? []), element])
    })
    console.log(element)
  } catch (error) {
    if (isUnavailable(error)) await sleep(Number(pauseMs))
    else if (!isLeaseLost(error) && !isTransactionAborted(error) && !(error instanceof LeaseUnavailable)) throw error
  }
}
