import { connect, startService } from 'verdict'
import { postgres } from 'verdict/postgres'
import { z } from 'zod'
import type { Bank } from './deposit.js'

export const database = postgres({ connectionString: 'postgres://127.0.0.1/bank' })

/** A project that writes declarations must be able to name this type. */
export const start = () =>
  startService({ name: 'till', database, callers: [], operations: { add: { input: z.number(), run: (n) => n } } })

export async function deposit(cents: number): Promise<number> {
  const verdict = await connect({ owner: 'desk' })
  // @ts-expect-error cents is a number
  await verdict.transaction((tx) => tx.on<Bank>('bank').deposit({ cents: 'five' }))
  return (await verdict.transaction((tx) => tx.on<Bank>('bank').deposit({ cents }))).value
}
