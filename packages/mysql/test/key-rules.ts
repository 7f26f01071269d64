import type { BranchNote, NewKey, OpenBranch, Resource } from '@verdict/participant'
import { encodePayload, participantName } from '@verdict/protocol'
import type { Pool, PoolOptions, RowDataPacket } from 'mysql2/promise'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import type { MysqlServer } from '../../../infra/servers/mysql.ts'
import { makeNote } from '../../participant/test/make-note.ts'
import { warningCounts } from '../../protocol/src/warning.ts'
import { type MysqlSession, mysql, schemaSql } from '../src/index.ts'
import type { ServerKind } from '../src/server/server-kind.ts'
import type { TestDatabase } from './call-rules.ts'

type Store = Resource<MysqlSession>

const table = 'verdict_idempotency_key'
const lockTimeoutMs = 1_000
const result = { fingerprint: 'f'.repeat(64), value: encodePayload("it's \\ 😀", 'The value') }
const hashOf = (key: number): string => key.toString(16).padStart(64, '0')

export function noteOf(key: number, given: Partial<NewKey> = {}): BranchNote & { readonly rowAlways: boolean } {
  return {
    ...makeNote({ idempotencyKey: { hash: hashOf(key), keepMs: 60_000, ...result, ...given } }),
    rowAlways: false,
  }
}

export async function claim(store: Store, key: number): Promise<OpenBranch<MysqlSession>> {
  const branch = await store.open({ lockTimeoutMs })
  expect(await branch.claimKey?.(hashOf(key))).toEqual({ kind: 'claimed' })
  return branch
}

/** Claims a key in a branch that ends at once. */
export async function stateOf(store: Store, key: number): Promise<string | undefined> {
  const branch = await store.open({ lockTimeoutMs })
  try {
    return (await branch.claimKey?.(hashOf(key)))?.kind
  } finally {
    await branch.rollback()
  }
}

async function commit(store: Store, key: number): Promise<void> {
  expect(await (await claim(store, key)).commit(noteOf(key))).toEqual({ kind: 'committed' })
}

/** The rules of idempotency keys that depend on InnoDB's locks and on the server's sessions. */
export function describeKeys(
  kind: ServerKind,
  server: () => MysqlServer,
  start: (options?: PoolOptions) => Promise<TestDatabase>,
): void {
  async function startInstance(pool: Pool, user = 'root'): Promise<Store> {
    const [[row]] = await pool.query<RowDataPacket[]>('select database() as name')
    const store = mysql({ uri: `${server().url.replace('root', user)}/${row?.['name']}`, allowRepeatableRead: true })
    await store.start({ participant: participantName('payments') })
    onTestFinished(() => store.stop())
    return store
  }

  describe('idempotency keys', () => {
    test('several instances create the table at their first claim', async () => {
      await using own = await start()
      const stores = [own.resource, await startInstance(own.pool), await startInstance(own.pool)]
      expect(await own.resource.deleteExpiredKeys?.(1)).toBe(0)
      expect((await own.pool.query(`show tables like '${table}'`))[0]).toEqual([])
      const prepare = async (store: Store, key: number): Promise<BranchNote> => {
        const note = noteOf(key)
        expect(await (await claim(store, key)).prepare(note)).toEqual({ kind: 'prepared' })
        return note
      }
      for (const [key, note] of (await Promise.all(stores.map(prepare))).entries())
        expect(await stores[key]?.finish(note, 'committed')).toBe('done')
    })

    test('a table of keys that is created again causes a warning, but a new one does not', async () => {
      await using own = await start()
      const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
      onTestFinished(() => warn.mockRestore())
      const countLosses = (): number => warningCounts.get('VERDICT_TABLES_LOST') ?? 0
      const before = countLosses()
      const store = await startInstance(own.pool)
      await commit(store, 1)
      expect(countLosses()).toBe(before)
      const readMarks = async () =>
        (await own.pool.query("select 1 from verdict_floor where participant = '(keys)'"))[0]
      await expect.poll(readMarks).toHaveLength(1)
      for (const instance of [store, await startInstance(own.pool)]) {
        await own.pool.query(`drop table ${table}`)
        expect(await stateOf(instance, 2)).toBe('claimed')
      }
      expect(countLosses()).toBe(before + 2)
    })

    test('a user without rights is referred to the schema command, whose grants suffice', async () => {
      await using own = await start({ multipleStatements: true })
      const schema = schemaSql({ user: 'keyless' })
      await own.pool.query(`create user keyless; ${schema} revoke all on ${table} from keyless; drop table ${table}`)
      if (kind === 'MySQL') await own.pool.query('grant xa_recover_admin on *.* to keyless')
      const store = await startInstance(own.pool, 'keyless')
      await expect(stateOf(store, 1)).rejects.toThrow('verdict mysql schema --user keyless@%')
      await own.pool.query(schema)
      await commit(store, 1)
      expect(await stateOf(store, 1)).toBe('stored')
      await own.pool.query(`update ${table} set expires_at = '2020-01-01'`)
      expect(await store.deleteExpiredKeys?.(5)).toBe(1)
    })

    test('a branch that has lost its claim cannot store the key again (K1)', async () => {
      await using own = await start()
      await commit(own.resource, 1)
      const branch = await own.resource.open({ lockTimeoutMs })
      await branch.session.sql.query(`insert into entry values ('a', 'twice')`)
      expect(await branch.prepare(noteOf(1))).toMatchObject({ reason: { code: 'idempotency-key-taken' } })
      expect(await own.value('a')).toBeUndefined()
    })

    // After `idempotency-key-taken`, the client would run the callback again, whatever its option `retry` says.
    test('a lock on a gap of the table is a lock timeout, and not a taken key', async () => {
      await using own = await start()
      const branch = await claim(own.resource, 1)
      const holder = await own.resource.open({ lockTimeoutMs })
      await holder.session.sql.query('set transaction isolation level repeatable read')
      await holder.session.sql.query(`delete from ${table}`)
      expect(await branch.commit(noteOf(1))).toMatchObject({ reason: { code: 'lock-timeout' } })
      await holder.rollback()
    })

    test('a claim outlasts a change of the isolation level, and blocks only its key (K2)', async () => {
      await using own = await start()
      await using other = await start()
      const branch = await claim(own.resource, 2)
      await commit(own.resource, 1)
      await branch.session.sql.query('set transaction isolation level serializable')
      expect([await stateOf(own.resource, 2), await stateOf(other.resource, 2)]).toEqual(['busy', 'claimed'])
      await branch.rollback()
      expect(await stateOf(own.resource, 2)).toBe('claimed')
    })

    test('a claim takes no read view, and the key does not depend on the settings of the session', async () => {
      await using own = await start()
      const branch = await claim(own.resource, 1)
      await own.pool.query(`insert into entry values ('a', 'later')`)
      expect((await branch.session.sql.query('select * from entry'))[0]).toHaveLength(1)
      await branch.session.sql.query(`set names latin1, time_zone = '-10:00', sql_mode = 'NO_BACKSLASH_ESCAPES'`)
      await branch.session.sql.query('use information_schema')
      const note = noteOf(1)
      expect(await branch.commit(note)).toEqual({ kind: 'committed' })
      expect(await own.resource.deleteExpiredKeys?.(1)).toBe(0)
      const repeat = await own.resource.open({ lockTimeoutMs })
      expect(await repeat.claimKey?.(hashOf(1))).toEqual({ kind: 'stored', id: note.id, ...result })
    })

    test('a branch that ends during its claim leaves no lock in its session', async () => {
      await using own = await start()
      const other = await startInstance(own.pool)
      const branch = await own.resource.open({ lockTimeoutMs })
      await Promise.all([expect(branch.claimKey?.(hashOf(1))).rejects.toThrow('ended before'), branch.rollback()])
      await expect(branch.claimKey?.(hashOf(1))).rejects.toThrow('ended before')
      expect(await stateOf(other, 1)).toBe('claimed')
    })

    test('the clean-up deletes a bounded batch of expired keys, and skips locked rows (K7)', async () => {
      await using own = await start()
      const note = noteOf(2_000, { keepMs: 100 * 365 * 86_400_000 })
      await (await claim(own.resource, 2_000)).commit(note)
      const rows = Array.from({ length: 1_003 }, (_, key) => [
        Buffer.from(hashOf(key), 'hex'),
        '',
        '',
        '',
        '2020-01-01',
      ])
      await own.pool.query(`insert into ${table} values ?`, [rows])
      const holder = await own.resource.open({ lockTimeoutMs })
      await holder.session.sql.query(`select id from ${table} where hash = unhex(?) for update`, [hashOf(1_001)])
      for (const count of [1_000, 2, 0]) expect(await own.resource.deleteExpiredKeys?.(1_000)).toBe(count)
      await holder.rollback()
      expect([await stateOf(own.resource, 1), await stateOf(own.resource, 2_000)]).toEqual(['claimed', 'stored'])
    })

    test('the clean-up deletes no key while the server is read-only, although root could', async () => {
      await using own = await start()
      await commit(own.resource, 1)
      await own.pool.query(`update ${table} set expires_at = '2020-01-01'`)
      await own.pool.query('set global read_only = 1')
      try {
        expect(await own.resource.deleteExpiredKeys?.(1)).toBe(0)
      } finally {
        await own.pool.query('set global read_only = 0')
      }
      expect(await own.resource.deleteExpiredKeys?.(1)).toBe(1)
    })

    test('a prepared key stays busy after a crash of the server (K2)', async () => {
      await using own = await start()
      const note = noteOf(2)
      await (await claim(own.resource, 2)).prepare(note)
      expect(await stateOf(own.resource, 2)).toBe('busy')
      await server().restart()
      const store = await startInstance(own.pool)
      expect(await stateOf(store, 2)).toBe('busy')
      for (const neighbour of [1, 3]) await commit(store, neighbour)
      expect(await store.finish(note, 'committed')).toBe('done')
      expect(await stateOf(store, 2)).toBe('stored')
    })
  })
}
