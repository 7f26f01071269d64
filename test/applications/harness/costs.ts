// Measures what each step costs the process of an application, and compares the runs.

import { subscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'
import { median } from '../../lab/bench/common/median.ts'
import type { Cost, StepResult } from './comparison.ts'

/** Returns the totals of the application's process so far. */
export type Meter = () => Promise<Cost>

/** Counts the replies that follow a write on each later connection to a database, and the main thread's CPU time. */
export function startMeter(databaseUrl: string): Meter {
  const port = Number(new URL(databaseUrl).port)
  let roundTrips = 0
  subscribe('net.client.socket', (message) => {
    const { socket } = message as { readonly socket: Socket }
    let answeredBytes = 0
    // Unlike `on`, this does not start the flow of data.
    socket.prependListener('data', () => {
      if (socket.remotePort === port && socket.bytesWritten > answeredBytes) roundTrips += 1
      answeredBytes = socket.bytesWritten
    })
  })
  return async () => {
    const { user, system } = process.threadCpuUsage()
    return { roundTrips, cpuMs: (user + system) / 1_000 }
  }
}

/** Runs work, and returns its value and its cost. */
export async function measure<T>(meter: Meter, work: () => Promise<T>): Promise<readonly [T, Cost]> {
  const before = await meter()
  const value = await work()
  const after = await meter()
  return [value, { roundTrips: after.roundTrips - before.roundTrips, cpuMs: after.cpuMs - before.cpuMs }]
}

/** Returns a table of the writing steps that succeed in both runs, and the medians of its columns. */
export function describeCosts(plain: readonly StepResult[], joined: readonly StepResult[]): string {
  const costOf = (step: StepResult | undefined): Cost | undefined =>
    step?.writes && step.responses.every((response) => 'value' in response) ? step.cost : undefined
  const rows = plain.flatMap((step, index) => {
    const [without, within] = [costOf(step), costOf(joined[index])]
    if (without === undefined || within === undefined) return []
    const figures = (['roundTrips', 'cpuMs'] as const).flatMap((of) => [
      without[of],
      within[of],
      within[of] / without[of],
    ])
    return { name: step.name, figures }
  })
  const headings = ['plain', 'joined', 'ratio', 'plain', 'joined', 'ratio']
  const medians = headings.map((_, column) => median(rows.map(({ figures }) => figures[column] ?? 0)))
  const line = (cells: readonly string[], name: string): string =>
    `${cells.map((cell) => cell.padStart(8)).join('')}  ${name}`
  const format = (figure: number, column: number): string => figure.toFixed(headings[column] === 'ratio' ? 2 : 0)
  return [
    'Round trips'.padStart(24) + 'CPU time in ms'.padStart(24),
    line(headings, 'step'),
    ...rows.map(({ name, figures }) => line(figures.map(format), name)),
    line(medians.map(format), `median of ${rows.length} steps`),
  ].join('\n')
}
