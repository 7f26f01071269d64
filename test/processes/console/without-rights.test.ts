import { defineParticipant } from '@verdict/participant'
import { memoryResource } from '@verdict/testing'
import { expect, test } from 'vitest'
import { Cluster, canRunServers } from '../../../infra/servers/cluster.ts'
import { logIn } from '../../../packages/cli/test/console-login.ts'
import { startConsole } from './console-process.ts'

test.skipIf(!canRunServers())("a login without an operator's rights reads the pages, and changes nothing", async () => {
  await using end = new AsyncDisposableStack()
  const cluster = end.use(await Cluster.create(['a']))
  await cluster.start()
  const operations = { count(): void {} }
  const stock = defineParticipant({ name: 'stock', resource: memoryResource(), operations, callers: [] })
  end.use(await stock.serve({ servers: await cluster.addressFor('stock') }))
  const link = await startConsole(end, { VERDICT_NATS_URL: await cluster.addressFor('eve', '--role', 'tool') })
  const { cookie, urlOf } = await logIn(link)
  const headers = { cookie, origin: new URL(link).origin }
  const load = async (path: string, init?: RequestInit) => (await fetch(urlOf(path), { ...init, headers })).text()

  const refusal = 'NATS does not let the token of eve publish'
  const path = 'service?name=stock'
  await expect.poll(() => load(path)).toContain('1 reporting')
  const page = await load(path)
  expect(page).toContain('the login of this console lacks operator permissions')
  expect(page).not.toContain('<form method="post">')
  expect(await load('calls?name=stock')).toContain(refusal)

  // NATS refuses the command, so it does not depend on the page leaving out its form.
  const ticket = /ticket=([\w-]+)/.exec(page)?.[1] ?? ''
  const body = new URLSearchParams({ order: 'retire', ticket, by: 'eve', because: 'unused' })
  expect(await load(path, { method: 'POST', body })).toMatch(new RegExp(`Not done\\..*${refusal}`, 's'))
  expect(await load(path)).toMatch(/1 reporting/)
  expect(await load('service')).not.toContain('Retired')
})
