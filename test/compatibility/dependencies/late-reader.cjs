// Requests responses of the given lengths in a transaction, reads each one late, and prints the lengths that arrived.
// `http.test.ts` runs it in a user's project, and `old-undici.test.ts` on the sources.
const events = require('node:events')
const { createServer } = require('node:http')
const { text } = require('node:stream/consumers')
const { setImmediate } = require('node:timers/promises')
const undici = require('undici')
const { connect, defineParticipant } = require('verdict')
const { joinHttp } = require('verdict/http')
const { memoryResource, startInProcess } = require('verdict/testing')

const clients = { fetch, 'undici.fetch': undici.fetch, 'undici.request': undici.request }

async function main() {
  await startInProcess({ participants: {} })
  const server = createServer(({ url }, response) => response.end('x'.repeat(Number(url.slice(1)))))
  await events.once(server.listen(0, '127.0.0.1'), 'listening')
  const stock = `http://127.0.0.1:${server.address().port}`
  const http = { server, routes: ['POST /:length'] }
  await defineParticipant({
    name: 'stock',
    resource: memoryResource({}),
    http,
    callers: ['shop'],
  }).serve()
  joinHttp({ stock })
  const verdict = await connect({ owner: 'shop' })
  const arrived = {}
  for (const [client, send] of Object.entries(clients)) {
    arrived[client] = []
    for (const length of process.argv.slice(2)) {
      await verdict.join(async () => {
        // `fetch` cancels an unread body once its response is garbage-collected, so the response itself is kept.
        const response = await send(`${stock}/${length}`, { method: 'POST' })
        // The caller takes its next step while the first body is unread.
        await text((await send(`${stock}/1`, { method: 'POST' })).body)
        await setImmediate()
        arrived[client].push((await text(response.body)).length)
      })
    }
  }
  return arrived
}

void main().then((result) => process.stdout.write(JSON.stringify(result), () => process.exit()))
