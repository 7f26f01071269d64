// Serves Express and Fastify in transactions, calls them with each client, and prints what happened. `http.test.ts`
// runs it in a user's project.
const events = require('node:events')
const { readFileSync } = require('node:fs')
const http = require('node:http')
const http2 = require('node:http2')
const { text } = require('node:stream/consumers')

const [cert, key, order] = process.argv.slice(2)
let arrived = 0

async function listen(server, protocol = 'http:') {
  await events.once(server.listen(0, '127.0.0.1'), 'listening')
  return `${protocol}//127.0.0.1:${server.address().port}`
}

async function main() {
  // Node's own copy of undici then creates the global dispatcher.
  if (order === 'fetch-first') await fetch(await listen(http.createServer((_, response) => response.end())))
  const { connect, currentSession, defineParticipant } = require('verdict')
  const { joinDispatcher, joinHttp } = require('verdict/http')
  const { memoryResource, startInProcess } = require('verdict/testing')
  const [axios, express, undici] = [require('axios'), require('express'), require('undici')]
  const inProcess = await startInProcess()
  const resources = { express: memoryResource({}), fastify: memoryResource({}) }
  const padding = ' '.repeat(100_000)
  const route = async (name, { socket, body }) => {
    if (socket.remoteAddress === '192.0.2.1') await currentSession(resources[name]).table.add('row', 1)
    else arrived += 1
    return `${body?.word}${padding}`
  }
  const app = express().use(require('compression')(), express.json())
  app.post('/:status', (request, response, next) => {
    route('express', request).then((reply) => response.status(Number(request.params.status)).send(reply), next)
  })
  const fastify = require('fastify')()
  fastify.post('/:status', (request, reply) =>
    route('fastify', request).finally(() => void reply.code(Number(request.params.status))),
  )
  const servers = { express: http.createServer(app), fastify: fastify.server }
  const secure = http2.createSecureServer({ cert: readFileSync(cert), key: readFileSync(key) }, (_, response) => {
    arrived += 1
    response.end()
  })
  const urls = { express: await listen(servers.express), fastify: await listen(servers.fastify) }
  const secureUrl = await listen(secure, 'https:')
  for (const [name, server] of Object.entries(servers))
    await defineParticipant({
      name,
      resource: resources[name],
      http: { server, routes: ['* /*'] },
      callers: ['shop'],
    }).serve()
  joinHttp({ ...urls, secure: secureUrl })
  const verdict = await connect({ owner: 'shop' })
  const outcome = (work) =>
    verdict
      .transaction(() => (async () => await work())().catch((error) => `failed: ${error.cause ?? error}`))
      .then(
        ({ value }) => value.trim(),
        ({ reason }) => /would have used the network|not ready/.exec(reason.message)?.[0] ?? reason.code,
      )

  const init = { method: 'POST', body: '{"word":"done"}', headers: { 'content-type': 'application/json' } }
  const byUndici = (dispatcher) => async (url) => (await undici.request(url, { ...init, dispatcher })).body.text()
  const byNode = (agent) => async (url) =>
    text((await events.once(http.request(url, { ...init, agent }).end(init.body), 'response'))[0])
  const joined = {
    fetch: async (url) => (await fetch(url, init)).text(),
    'undici.fetch': async (url) => (await undici.fetch(url, init)).text(),
    'undici.request': byUndici(undefined),
    joinDispatcher: byUndici(joinDispatcher(new undici.Agent())),
    axios: async (url) => (await axios.post(url, { word: 'done' }, { proxy: false })).data,
    'node:http': byNode(undefined),
  }
  const early = await outcome(() => joined.fetch(`${urls.fastify}/200`))
  await fastify.ready()
  const takesPart = {}
  for (const [client, send] of Object.entries(joined)) {
    takesPart[client] = []
    for (const url of Object.values(urls))
      for (const status of [200, 409]) takesPart[client].push(await outcome(() => send(`${url}/${status}`)))
  }

  const session = http2.connect(secureUrl)
  const withHttp2 = new undici.Agent({ allowH2: true, connections: 1 })
  const unjoined = {
    agent: byNode(new http.Agent({ keepAlive: true })),
    dispatcher: byUndici(new undici.Agent()),
    'undici with HTTP/2': () => byUndici(withHttp2)(secureUrl),
    'node:http2': () => events.once(session.request({ ':method': 'DELETE' }).end(), 'response'),
  }
  const refused = {}
  for (const [client, send] of Object.entries(unjoined)) {
    refused[client] = []
    for (const _ of ['a new connection', 'an open one']) {
      refused[client].push(await outcome(() => send(`${urls.express}/200`)))
      await send(`${urls.express}/200`)
    }
  }
  for (const send of Object.values(joined)) await send(`${urls.express}/200`)
  await inProcess.idle()
  const written = Object.values(resources).map((resource) => resource.value('row'))
  return { early, takesPart, refused, written, arrived }
}

void main().then((result) => process.stdout.write(JSON.stringify(result), () => process.exit()))
