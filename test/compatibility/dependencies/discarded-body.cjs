// Discards a large response in a transaction in each usual way, and prints the ways that made undici connect endlessly.
// `http.test.ts` runs it in a user's project, and `old-undici.test.ts` on the sources.
const { subscribe } = require('node:diagnostics_channel')
const events = require('node:events')
const { createServer } = require('node:http')
const { text } = require('node:stream/consumers')
const undici = require('undici')
const { connect, defineParticipant } = require('verdict')
const { joinHttp } = require('verdict/http')
const { memoryResource, startInProcess } = require('verdict/testing')

const post = { method: 'POST' }
const ways = {
  cancel: async (url) => (await fetch(url, post)).body.cancel(),
  async signal(url) {
    const controller = new AbortController()
    await fetch(url, { ...post, signal: controller.signal })
    controller.abort()
  },
  destroy: async (url) => (await undici.request(url, post)).body.on('error', () => undefined).destroy(),
  dump: async (url) => (await undici.request(url, post)).body.dump(),
}

const maxFailures = 100
let failures = 0
// The loop would block this process, so an error that undici does not retry ends it.
subscribe('undici:client:connectError', ({ error }) => {
  if (++failures === maxFailures) error.code = 'ENDLESS'
})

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
  const result = { committed: [], endless: [] }
  for (const [way, discard] of Object.entries(ways)) {
    failures = 0
    await verdict.join(async () => {
      await discard(`${stock}/400000`)
      await text((await fetch(`${stock}/1`, post)).body)
    })
    result.committed.push(way)
    if (failures >= maxFailures) result.endless.push(way)
  }
  return result
}

void main().then((result) => process.stdout.write(JSON.stringify(result), () => process.exit()))
