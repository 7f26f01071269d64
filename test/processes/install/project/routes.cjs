// Sends requests to a route inside transactions, with each HTTP client. The first transaction commits, and the second
// aborts.
const events = require('node:events')
const http = require('node:http')
const { text } = require('node:stream/consumers')
const undici = require('undici')
const { currentSession, defineParticipant } = require('verdict')
const { joinHttp } = require('verdict/http')
const { memoryResource, startInProcess } = require('verdict/testing')

const resource = memoryResource({ count: 0 })
const server = http.createServer((_, response) => {
  const { table } = currentSession(resource)
  void table.add('count', 1).then((count) => response.end(`${count}`))
})

async function main() {
  await events.once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${server.address().port}`
  const stock = defineParticipant({ name: 'stock', resource, http: { server, routes: ['POST /'] }, callers: ['test'] })
  const verdict = await startInProcess({ participants: { stock } })
  joinHttp({ stock: url })
  const post = { method: 'POST' }
  const send = async () => [
    await (await fetch(url, post)).text(),
    await (await undici.request(url, post)).body.text(),
    await text((await events.once(http.request(url, post).end(), 'response'))[0]),
  ]
  const { value } = await verdict.client.transaction(send)
  const aborting = verdict.client.transaction(() => send().then(() => Promise.reject(new Error('Changed my mind.'))))
  const outcome = await aborting.catch((error) => error.name)
  await verdict.idle()
  console.log(...value, outcome, resource.value('count'))
  await verdict.stop()
  server.close()
}

void main()
