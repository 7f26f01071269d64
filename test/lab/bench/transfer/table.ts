import { median, mediansOf } from '../common/median.ts'
import type { Figures } from './system.ts'

/** The figures that the table of results shows. */
export const printed = [
  'perSecond',
  'p50Ms',
  'p99Ms',
  'cpuSecondsPer1000',
  'clientMs',
  'banksMs',
  'replicasMs',
  'postgresMs',
  'natsMs',
  'switches',
  'flushProbeUs',
  'foreignCpu',
] as const
const headings =
  'in flight  system       per second  relative   p50 ms   p99 ms  CPU ms  client  services  replicas  PostgreSQL  NATS  switches  flush µs  foreign CPU'
const columnLegend = `The figures are medians of the rounds. A ratio below them is a geometric mean, so it can differ from their quotient.
relative: the rate as a share of the first row's. It is empty if --http runs without the row floor.
CPU ms: the CPU time of one order or transfer, which the next five columns divide among the processes.
switches: the context switches for one order or transfer. flush µs: the time of a disk flush.
foreign CPU: the cores that other programs and the kernel used. Above 0.2, repeat the run on a quiet machine.
`

/** Prints what the rows and columns mean, and the headings of the columns. */
export function printHeadings(legend: string, database: string): void {
  console.log(legend)
  console.log(columnLegend)
  console.log(headings.replace('PostgreSQL', database.padStart('PostgreSQL'.length)))
}

/** Prints the medians of each system's rounds. */
export function printRows(
  inFlight: number,
  measured: ReadonlyMap<string, readonly Figures[]>,
  json: boolean,
  labels: Readonly<Record<string, string>> = {},
): void {
  const baselineRate = median((measured.get('floor') ?? []).map(({ perSecond }) => perSecond))
  for (const [name, figures] of measured)
    print(json ? name : (labels[name] ?? name), inFlight, mediansOf(printed, figures), baselineRate, json)
}

function print(system: string, inFlight: number, figures: Figures, baselineRate: number, json: boolean): void {
  const ratioToFloor = baselineRate > 0 ? figures.perSecond / baselineRate : undefined
  if (json) {
    console.log(JSON.stringify({ system, inFlight, ...figures, ratioToFloor }))
    return
  }
  const ms = (value: number, width: number): string => value.toFixed(2).padStart(width)
  const columns = [
    String(inFlight).padStart(9),
    system.padEnd(11),
    figures.perSecond.toFixed(0).padStart(10),
    (ratioToFloor?.toFixed(2) ?? '').padStart(8),
    ms(figures.p50Ms, 7),
    ms(figures.p99Ms, 7),
    ms(figures.cpuSecondsPer1000, 6),
    ms(figures.clientMs, 6),
    ms(figures.banksMs, 8),
    ms(figures.replicasMs, 8),
    ms(figures.postgresMs, 10),
    ms(figures.natsMs, 4),
    figures.switches.toFixed(0).padStart(8),
    String(figures.flushProbeUs).padStart(8),
    ms(figures.foreignCpu, 11),
  ]
  console.log(columns.join('  '))
}
