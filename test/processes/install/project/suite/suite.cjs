// A user's tests of the orders service, for any test runner and mock library.
const assert = require('node:assert/strict')
const events = require('node:events')
const http = require('node:http')
const net = require('node:net')
const axios = require('axios').create({ proxy: false })
const request = require('supertest')
const { bindHttp, joinAgent } = require('verdict/http')
const { rehearse, startInProcess } = require('verdict/testing')
const { startOrders } = require('./orders.cjs')

const path = '/items/mug/reservations'

/** Lets a mock library answer reservations with `status()`. Returns the function that removes the mock. */
async function mock({ nock, msw, setupServer }, url, status) {
  if (nock) {
    nock(url)
      .persist()
      .post(path)
      .reply(() => [status(), 'mocked'])
    return () => nock.restore()
  }
  const server = setupServer(msw.http.post(url + path, () => new Response('mocked', { status: status() })))
  await server.listen({ onUnhandledRequest: 'bypass' })
  return () => server.close()
}

async function listen(server) {
  await events.once(server.listen(0, '127.0.0.1'), 'listening')
  return `http://127.0.0.1:${server.address().port}`
}

module.exports = ({ test, beforeAll, beforeEach, afterAll }, library) => {
  let inProcess, orders, stockUrl, vendorUrl, unmock, status, connections, logs
  const stub = http.createServer((_, response) =>
    response.writeHead(status, { connection: 'close' }).end(library ? 'not mocked' : 'mocked'),
  )
  stub.on('connection', () => connections++)
  const vendor = http.createServer((_, response) => {
    logs++
    response.writeHead(200, { 'x-elastic-product': 'Elasticsearch' }).end()
  })
  const count = async () => (await orders.pool.query('select from orders')).rowCount
  const reset = () => orders.pool.query('delete from orders')
  const reserve = async (options) => (await axios.post(stockUrl + path, {}, { validateStatus: null, ...options })).data
  const transaction = async (work) => (await orders.verdict.transaction(() => work())).value

  beforeAll(async () => {
    stockUrl = await listen(stub)
    vendorUrl = await listen(vendor)
    unmock = library && (await mock(library, stockUrl, () => status))
    inProcess = await startInProcess({ mocked: ['stock'] })
    orders = await startOrders(stockUrl)
    await orders.pool.query('create table if not exists orders (sku text)')
  })
  beforeEach(async () => {
    status = 201
    connections = 0
    logs = 0
    await reset()
  })
  afterAll(async () => {
    await orders.verdict.stop()
    await inProcess.stop()
    await orders.pool.end()
    await unmock?.()
    for (const server of [stub, vendor]) server.close().closeAllConnections()
  })

  test('an order is stored if stock accepts it', async () => {
    await request(orders.app).post('/orders').expect(201)
    assert.equal(await count(), 1)
  })

  test('an order that stock refuses is rolled back, unless the mock has replaced fetch', async () => {
    status = 409
    await request(orders.app)
      .post('/orders')
      .expect(library?.replacesFetch ? 201 : 409)
    assert.equal(await count(), library?.replacesFetch ? 1 : 0)
  })

  test('axios reaches the mock inside and outside a transaction, and opens no further connection', async () => {
    assert.equal(await transaction(reserve), 'mocked')
    assert.equal(await reserve(), 'mocked')
    assert.equal(connections, library ? 0 : 2)
  })

  test('a mocked 409 aborts with the global, a joined and a bound agent', async () => {
    status = 409
    for (const agent of [() => undefined, () => joinAgent(new http.Agent()), () => bindHttp().httpAgent])
      await assert.rejects(
        transaction(() => reserve({ httpAgent: agent() })),
        /responded to .* with 409/,
      )
  })

  test('a custom agent is refused', async () => {
    await assert.rejects(
      transaction(() => reserve({ httpAgent: new http.Agent() })),
      /custom agent/,
    )
  })

  test('the order passes a rehearsal', async () => {
    const report = await rehearse({
      reset,
      run: () => request(orders.app).post('/orders').expect(201),
      check: async ({ committed }) => assert.equal(await count(), committed.length),
      timeoutMs: 60_000, // otherwise the checks for escapes stop early on a busy machine, and report that
    })
    report.assert()
    assert.equal(String(report.escapes), '')
  })

  if (library) return
  test('a rehearsal names the line that escapes', async () => {
    const { port } = new URL(await listen(net.createServer((socket) => socket.resume()).unref()))
    const print = () => events.once(net.connect(port, '127.0.0.1').end('label'), 'close')
    const run = () => transaction(() => orders.pool.query("insert into orders values ('mug')").then(print))
    const { escapes } = await rehearse({ reset, run, check() {}, timeoutMs: 60_000 })
    assert.match(String(escapes), /sent data through a socket at suite\/suite\.cjs:\d+/)
  })

  const { Client } = require('@elastic/elasticsearch')
  const writers = {
    fetch: () => fetch(vendorUrl, { method: 'POST' }),
    Elasticsearch: () => new Client({ node: vendorUrl, maxRetries: 0 }).index({ index: 'audit', document: {} }),
  }
  for (const [name, write] of Object.entries(writers))
    test(`a write of ${name} to another origin is held, and is sent only if it is not awaited`, async () => {
      await assert.rejects(transaction(write), /assumed that the code waits/)
      let writing = Promise.resolve()
      await transaction(async () => {
        writing = write()
        await reserve()
        assert.equal(logs, 0)
      })
      await writing
      assert.equal(logs, 1)
    })
}
