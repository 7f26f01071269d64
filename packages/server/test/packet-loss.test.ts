import { expect, test } from 'vitest'
import { PacketLoss } from '../src/server/packet-loss.ts'

function counters({ sent = 0, resent = 0, connects = 0, duplicates = 0 }): string {
  return `Tcp: OutSegs RetransSegs\nTcp: 9 ${resent}\nTcpExt: TCPDSACKRecv TCPSynRetrans TCPOrigDataSent\nTcpExt: ${duplicates} ${connects} ${sent}\n`
}

function percentAfter(samples: readonly string[]): number | undefined {
  const loss = new PacketLoss()
  for (const [at, text] of samples.entries()) loss.sample(at * 5_000, () => text)
  return loss.percent
}

const start = counters({})
const lossy = counters({ sent: 850, resent: 150 })

test('packet loss is the share of the packets that were sent again', () => {
  expect(percentAfter([start, lossy])).toBe(15)
})

test.each([
  ['late packets on a busy machine', [start, counters({ sent: 850, resent: 150, duplicates: 150 })]],
  ['attempts to connect to a machine that is down', [start, counters({ sent: 850, resent: 150, connects: 150 })]],
  ['a few lost packets', [start, counters({ sent: 50, resent: 29 })]],
  ['losses that ended 15 s ago', [start, lossy, lossy, lossy, lossy]],
  ['a system without the counters', ['', '']],
])('no packet loss is reported for %s', (_, samples) => {
  expect(percentAfter(samples)).toBeUndefined()
})
