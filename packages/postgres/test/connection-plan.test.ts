import pg from 'pg'
import { expect, test } from 'vitest'
import { planConnection } from '../src/connection/connection-plan.ts'

test.each([
  ['sslmode', 'prefer'],
  ['sslaccept', 'accept_invalid_certs'],
])('%s=%s is reported if the library has left it out, and the connection has no TLS', (name, value) => {
  const plan = planConnection(pg.Client, { host: 'db.example.com' }, { parameters: new Map([[name, value]]) })
  expect(plan.parameters).toEqual([{ name, fate: 'ignored', remedy: expect.stringContaining('has no TLS') }])
})
