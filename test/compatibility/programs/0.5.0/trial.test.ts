import { expect, onTestFinished, test, vi } from 'vitest'
import { startServer } from '../0.3.0/servers.ts'
import { verdict } from '../surroundings.ts'

// A whole trial takes too long for this suite, so this one ends before its first rule.
test('doctor --trial reports that it cannot test a server on which its role may not create a database', async () => {
  await using server = await startServer('PostgreSQL')
  const url = new URL((await server.create('orders', "create role guest login password 'guest'")).url)
  Object.assign(url, { username: 'guest', password: 'guest' })
  vi.stubEnv('ORDERS_URL', url.href)
  onTestFinished(() => void vi.unstubAllEnvs())
  const flags = ['--trial', '--durability', 'trust-storage', '--json']
  const done = await verdict(['doctor', '--database', 'ORDERS_URL', ...flags])
  expect(done).toMatchObject({ code: 1 })
  expect(JSON.parse(done.out)).toMatchObject({
    result: 'failed',
    failed: [{ remedy: expect.any(String) }],
    leftovers: [],
  })
})
