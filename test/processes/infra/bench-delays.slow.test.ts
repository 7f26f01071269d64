import { describe, expect, test } from 'vitest'
import { installedProgram } from '../../../infra/servers/programs.ts'
import { Delays } from '../../lab/bench/delays/delays.ts'

test.each([-1, Number.NaN, 21])('a delay of %d ms is refused', (flushMs) => {
  expect(() => new Delays({ flushMs, roundTripMs: 0 })).toThrow('must be numbers from 0 to 20')
})

describe.runIf(process.platform === 'linux' && installedProgram('cc') !== undefined)('with a C compiler', () => {
  test('flushes and round trips take at least their delays', () => {
    using delays = new Delays({ flushMs: 3, roundTripMs: 2 })
    expect(delays.measured.flushMs).toBeGreaterThanOrEqual(3)
    expect(delays.measured.roundTripMs).toBeGreaterThanOrEqual(2)
  })

  test('a system is refused if one of its processes is not delayed', async () => {
    using delays = new Delays({ flushMs: 1, roundTripMs: 0 })
    const system = { pids: new Map([['postgres-bank-a', process.pid]]), runExactly: async () => undefined }
    await expect(delays.check(system)).rejects.toThrow('Only 0 flushes of postgres-bank-a were delayed')
  })
})
