// The programs of this folder are copied into a user's project, so they can import only packages and each other.
import { Socket } from 'node:net'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'

/** How long an audit waits for work that follows a commit, on a busy machine. */
const auditLimitMs = 60_000
const auditPollMs = 10

export interface Settings {
  /** Whether the program uses the peer instead of Verdict. */
  readonly isPeer: boolean
  /** The name of its service. */
  readonly name: string
  readonly databaseUrl: string
  readonly etcdUrl?: string
  /** The service that it calls over HTTP. */
  readonly called?: { readonly name: string; readonly url: string }
  /** The name of the service that calls it. */
  readonly caller?: string
}

/** The work of one turn. */
export interface Load {
  readonly workload: string
  /** The number of operations. */
  readonly count: number
  /** The default is 1. */
  readonly inFlight?: number
  /** The number of statements, calls or rows in one operation. */
  readonly size?: number
}

/** Only `run` is measured. */
export interface Workload {
  prepare?(load: Load): Promise<void>
  /** Returns the time of one operation in ms if that is not its share of the whole run. */
  run(load: Load): Promise<number | undefined>
  /** Throws if the results of the runs so far are wrong. */
  audit(load: Load): Promise<void>
}

export interface Request {
  readonly step: keyof Workload
  readonly load: Load
}

/** What the program has used for one operation, and its resident memory afterwards. */
export type Usage = Readonly<Record<'timeMs' | 'serviceCpuMs' | 'roundTrips' | 'memoryMiB', number>>

export const settings = JSON.parse(process.env['SETTINGS'] ?? '{}') as Settings

let roundTrips = 0

/** Counts the writes to the database that follow a response, so pipelined statements count once. */
export function countRoundTrips(): void {
  const port = Number(new URL(settings.databaseUrl).port)
  const bytesReadAtWrite = new WeakMap<Socket, number>()
  for (const method of ['_write', '_writev']) {
    const write = Reflect.get(Socket.prototype, method) as (this: Socket, ...args: unknown[]) => void
    Reflect.set(Socket.prototype, method, function (this: Socket, ...args: unknown[]): void {
      if (this.remotePort === port && bytesReadAtWrite.get(this) !== this.bytesRead) {
        bytesReadAtWrite.set(this, this.bytesRead)
        roundTrips += 1
      }
      write.apply(this, args)
    })
  }
}

/** Runs the operations of a load. A lane runs one operation at a time, and there are `inFlight` lanes. */
export async function repeat(
  { count, inFlight = 1 }: Load,
  operation: (lane: number) => Promise<unknown>,
): Promise<undefined> {
  let left = count
  const runLane = async (_: unknown, lane: number): Promise<void> => {
    while (left > 0) {
      left -= 1
      await operation(lane)
    }
  }
  await Promise.all(Array.from({ length: inFlight }, runLane))
}

/** Waits until `read` returns the expected number. @throws Error if it does not in time */
export async function expectCount(what: string, expected: number, read: () => Promise<number>): Promise<void> {
  const deadlineMs = performance.now() + auditLimitMs
  for (let found = await read(); found !== expected; found = await read()) {
    if (performance.now() > deadlineMs) throw new Error(`The audit found ${found} ${what} instead of ${expected}.`)
    await sleep(auditPollMs)
  }
}

/** The totals of this process since its start. */
export function usageSoFar(): Usage {
  const { user, system } = process.cpuUsage()
  const memoryMiB = process.memoryUsage.rss() / 2 ** 20
  return { timeMs: performance.now(), serviceCpuMs: (user + system) / 1_000, roundTrips, memoryMiB }
}

async function measure(workload: Workload, load: Load): Promise<Usage> {
  const before = usageSoFar()
  const timeMs = await workload.run(load)
  const after = usageSoFar()
  const shareOf = (figure: keyof Usage): number => (after[figure] - before[figure]) / load.count
  return {
    timeMs: timeMs ?? shareOf('timeMs'),
    serviceCpuMs: shareOf('serviceCpuMs'),
    roundTrips: shareOf('roundTrips'),
    memoryMiB: after.memoryMiB,
  }
}

/** Reports the start, and then runs the requests on the standard input. An error ends the process. */
export async function serve(workloads: Readonly<Record<string, Workload>>, report: object = {}): Promise<void> {
  console.log(JSON.stringify({ msg: 'serving', ...report }))
  for await (const line of createInterface({ input: process.stdin })) {
    const { step, load } = JSON.parse(line) as Request
    const workload = workloads[load.workload]
    if (workload === undefined) throw new Error(`The program has no workload ${load.workload}.`)
    const usage = step === 'run' ? await measure(workload, load) : await workload[step]?.(load)
    console.log(JSON.stringify({ msg: 'done', usage }))
  }
}
