/**
 * The bank of the soak that keeps its accounts in an LMDB folder, as a process: the other one has a PostgreSQL server.
 */

import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { lmdb } from '@verdict/lmdb'
import { refuse } from '@verdict/participant'
import { startService } from 'verdict'
import { z } from 'zod'
import { openingCents } from '../bench/transfer/bank.ts'

const { DATA_FOLDER, NATS_URL, SOCKET } = process.env
if (DATA_FOLDER === undefined || NATS_URL === undefined || SOCKET === undefined)
  throw new Error('DATA_FOLDER, NATS_URL and SOCKET are needed')

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc') as () => void

function heapBytes(): number {
  collectGarbage()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return heapUsed + arrayBuffers
}

const http = createServer((request, response) => {
  if (request.url === '/heap') response.end(String(heapBytes()))
  else void text(request).then((body) => response.end(String(body.length)))
}).listen(SOCKET)

await startService({
  name: 'bank-b',
  servers: NATS_URL,
  database: lmdb({ path: DATA_FOLDER }),
  http,
  routes: ['POST /quotes'],
  callers: ['soak'],
  operations: {
    move: {
      input: z.object({ account: z.number().int(), cents: z.number().int() }),
      async run({ account, cents }, { store }) {
        if (account < 1) throw refuse('unknown-account', `There is no account ${account}.`)
        const key = `account ${account}`
        const balance = Number((await store.getForUpdate(key)) ?? openingCents)
        await store.put(key, balance + cents)
      },
    },
  },
})
console.log(JSON.stringify({ msg: 'serving' }))
