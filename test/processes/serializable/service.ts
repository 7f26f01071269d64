// One instance of a service that keeps lists of numbers.
import { type LmdbSession, lmdb } from '@verdict/lmdb'
import { startService } from 'verdict'
import { openListService, sharedOptions } from './list-services.ts'
import type { Request } from './lists.ts'

const [name = '', address = ''] = process.argv.slice(2)

if (name === 'lmdb') {
  const step = async ({ id, item }: Request, { store }: LmdbSession): Promise<string> => {
    const list = ((await store.get(`${id}`)) ?? '') as string
    if (item !== undefined) await store.put(`${id}`, `${list} ${item}`)
    return list
  }
  const database = lmdb({ path: address, durability: 'weak' })
  await startService({ ...sharedOptions, name, database, operations: { step } })
} else {
  await startService((await openListService(name, address)).options)
}
console.log('ready')
