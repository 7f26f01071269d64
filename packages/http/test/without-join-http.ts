// Prints why writing requests abort a transaction, in a process without `joinHttp`. `requests.integration.test.ts`
// runs it.
import { connect } from '@verdict/client'
import { defineParticipant } from '@verdict/participant'
import { memoryResource, startInProcess } from '@verdict/testing'
import { reasonOf, send } from './network.ts'

const url = String(process.env['TARGET'])
await startInProcess()
const stock = defineParticipant({
  name: 'stock',
  resource: memoryResource({}),
  operations: {
    async reserve(client: string) {
      await (client === 'fetch' ? fetch(url, { method: 'POST' }) : send(url)).catch(() => undefined)
    },
  },
})
await stock.serve({ onEvent: () => undefined })
const verdict = await connect({ owner: 'shop' })
const messages: unknown[] = []
for (const client of ['fetch', 'node:http']) {
  messages.push((await reasonOf(verdict.transaction((tx) => tx.on<typeof stock>('stock').reserve(client))))?.message)
}
messages.push((await reasonOf(verdict.transaction(() => send(url).catch(() => undefined))))?.message)
process.stdout.write(JSON.stringify(messages), () => process.exit())
