import { type LmdbSession, lmdb } from '@verdict/lmdb'
import { defineParticipant } from '@verdict/participant'
import { z } from 'zod'

// A service that stores accounts, for `renewal.slow.test.ts`. It reads its whole configuration from the environment.
const { ACCOUNTS_NAME: name = '', ACCOUNTS_FOLDER: path = '' } = process.env

const accounts = defineParticipant({
  name,
  resource: lmdb({ path }),
  callers: ['teller'],
  operations: {
    add: {
      input: z.object({ account: z.string(), cents: z.number() }),
      run: async ({ account, cents }, { store }: LmdbSession) => {
        const sum = Number((await store.get(account)) ?? 0) + cents
        await store.put(account, sum)
        return sum
      },
    },
  },
})
export type Accounts = typeof accounts

await accounts.serve()
console.log('serving')
