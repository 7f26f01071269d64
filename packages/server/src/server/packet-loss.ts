import { readFileSync } from 'node:fs'

const sampleMs = 5_000

/** The samples span 15 s. */
const maxSamples = 4

/** Fewer lost packets prove nothing, because each connection to a machine that has vanished resends a few. */
const minLost = 30

/** Measures packet loss with the TCP counters of Linux. Delays would not do, because a busy machine has them too. */
export class PacketLoss {
  #samples: readonly { readonly atMs: number; readonly sent: number; readonly lost: number }[] = []

  /** Takes a sample if one is due. */
  sample(atMs: number, read: () => string = readCounters): void {
    if (atMs - (this.#samples.at(-1)?.atMs ?? -Infinity) < sampleMs) return
    const rows = read()
      .split('\n')
      .map((line) => line.split(' '))
    const counter = (name: string): number => {
      const header = rows.findIndex((row) => row.includes(name))
      return Number(rows[header + 1]?.[rows[header]?.indexOf(name) ?? -1])
    }
    // Attempts to connect do not count, nor do packets that were only late, which their receiver reports as duplicates.
    const lost = counter('RetransSegs') - counter('TCPSynRetrans') - counter('TCPDSACKRecv')
    this.#samples = [...this.#samples, { atMs, lost, sent: counter('TCPOrigDataSent') + lost }].slice(-maxSamples)
  }

  /** Undefined if few packets were lost, or if the system has no such counters. */
  get percent(): number | undefined {
    const growth = (name: 'sent' | 'lost'): number =>
      (this.#samples.at(-1)?.[name] ?? 0) - (this.#samples[0]?.[name] ?? 0)
    const lost = growth('lost')
    const sent = growth('sent')
    return lost >= minLost && sent >= lost ? Math.round((100 * lost) / sent) : undefined
  }
}

/** In these files, each line of names is followed by a line of values. */
function readCounters(): string {
  try {
    return readFileSync('/proc/net/snmp', 'utf8') + readFileSync('/proc/net/netstat', 'utf8')
  } catch {
    return ''
  }
}
