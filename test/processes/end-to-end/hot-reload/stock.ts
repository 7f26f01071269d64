import { type LmdbSession, lmdb } from '@verdict/lmdb'
import { defineParticipant } from '@verdict/participant'
import { z } from 'zod'

const process = globalThis as { stockFolder?: string; loads?: number }
process.loads = (process.loads ?? 0) + 1
const { loads, stockFolder = '' } = process

/** Code that is replaced while it runs. It returns a different number after each load. */
export const stock = defineParticipant({
  name: 'stock',
  resource: lmdb({ path: stockFolder, durability: 'weak' }),
  callers: ['checkout'],
  operations: {
    load: { input: z.object({}), run: () => loads },
    add: {
      input: z.number(),
      async run(count, { store }: LmdbSession) {
        await store.put('count', Number((await store.getForUpdate('count')) ?? 0) + count)
      },
    },
    count: { input: z.object({}), run: (_, { store }: LmdbSession) => store.get('count') },
  },
})
