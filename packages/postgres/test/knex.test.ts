import pg from 'pg'
import { expect, test, vi } from 'vitest'
import { fateOfOther } from '../src/connection/url-parameters.ts'
import { withConnected } from '../src/libraries/connected-client.ts'

test('connect passes the client to its callback, where Knex 0.21 expects it', () => {
  const client = new (withConnected(pg, new pg.Client()).Client)()
  const callback = vi.fn()
  client.connect(callback)
  expect(callback).toHaveBeenCalledWith(null, client)
})

test('charset is harmless if it asks for UTF-8, which pg always uses', () => {
  for (const value of ['utf8', 'UTF-8', 'utf8mb4']) expect(fateOfOther('charset', value).fate).toBe('harmless')
  expect(fateOfOther('charset', 'latin1').fate).toBe('ignored')
})
