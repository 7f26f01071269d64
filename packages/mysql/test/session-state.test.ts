import { expect, test } from 'vitest'
import type { Answer } from '../src/branch/client-call.ts'
import { type NewSession, readInitialState } from '../src/connection/session-state.ts'

/** A session whose variable loses its value at a reset, and cannot be set. */
function sessionRefusingWith(errno: number): NewSession {
  let value = 'ON'
  return {
    kind: 'MariaDB',
    async reset() {
      value = 'OFF'
    },
    async query(text) {
      if (text.startsWith('set '))
        throw Object.assign(new Error('refused'), { errno, sqlState: 'HY000', sqlMessage: 'refused' })
      const rows = text.startsWith('show')
        ? [{ Variable_name: 'sql_log_bin', Value: value }]
        : [{ role: null, roles: 0 }]
      return [rows, []] as unknown as Answer
    },
  }
}

test('a connection is refused if transactions would lack one of its variables', async () => {
  await expect(readInitialState(sessionRefusingWith(1227))).rejects.toThrow(/sql_log_bin.* or set it globally/)
})

test('a global variable that has changed meanwhile is ignored', async () => {
  expect((await readInitialState(sessionRefusingWith(1229))).assignments).toEqual([])
})
