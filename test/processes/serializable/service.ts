// One instance of a service that keeps lists of numbers.
import { type LmdbSession, lmdb } from '@verdict/lmdb'
import { startService } from 'verdict'
import { openDatabase } from '../races/database.ts'
import { type Request, runStep } from './lists.ts'

const [name = '', address = ''] = process.argv.slice(2)
const shared = { name, callers: ['client'], onEvent: () => undefined, settings: { lockTimeoutMs: 1_000 } }

if (name === 'lmdb') {
  const step = async ({ id, item }: Request, { store }: LmdbSession): Promise<string> => {
    const list = ((await store.get(`${id}`)) ?? '') as string
    if (item !== undefined) await store.put(`${id}`, `${list} ${item}`)
    return list
  }
  await startService({ ...shared, database: lmdb({ path: address, durability: 'weak' }), operations: { step } })
} else {
  const { pool, query, checkOut } = openDatabase(address)
  const step = async (request: Request): Promise<string> => {
    if (request.inner === undefined) return await runStep(query, request)
    using connection = await checkOut()
    await connection.query('begin')
    const list = await runStep(connection.query, request)
    await connection.query(request.inner)
    return list
  }
  await startService({ ...shared, database: pool, operations: { step } })
}
console.log('ready')
