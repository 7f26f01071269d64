import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { ConsensusName } from '../../../packages/raft/src/core/log/entry.ts'
import type { ComparisonOptions, Figures } from './comparison.ts'

/**
 * Two groups of each, because rates differ from one start to the next. They are measured in turns, in this order, so
 * that neither is always the first.
 */
const groups: readonly ConsensusName[] = ['raft', 'paxos', 'paxos', 'raft']

interface Measured {
  readonly system: ConsensusName | 'etcd'
  readonly perSecond: number
}

/**
 * Measures groups of real processes, and etcd if it is on PATH. Returns the writes per second of each, as a share of
 * Raft's mean.
 */
export async function compareWrites({ inFlight }: ComparisonOptions): Promise<Figures> {
  const program = join(import.meta.dirname, '..', 'bench', 'raft', 'raft.ts')
  const options = [
    '--json',
    '--consensus',
    groups.join(),
    '--in-flight',
    `${inFlight}`,
    '--seconds',
    '1',
    '--rounds',
    '7',
  ]
  const { stdout } = await promisify(execFile)(process.execPath, [...process.execArgv, program, ...options])
  const measured = stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as Measured)
  const ratesOf = (name: Measured['system']): readonly number[] =>
    measured.filter(({ system }) => system === name).map(({ perSecond }) => perSecond)
  const raft = ratesOf('raft')
  const mean = raft.reduce((sum, rate) => sum + rate, 0) / raft.length
  const rangeOf = (rates: readonly number[]): string =>
    [Math.min(...rates), Math.max(...rates)].map((rate) => (rate / mean).toFixed(2)).join(' to ')
  const [etcd] = ratesOf('etcd')
  return {
    raft: rangeOf(raft),
    paxos: rangeOf(ratesOf('paxos')),
    ...(etcd !== undefined && { etcd: (etcd / mean).toFixed(2) }),
  }
}
