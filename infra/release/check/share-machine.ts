// Many slow tests wait for most of their time, and others compute throughout. A fixed number of jobs would therefore
// either leave the processors idle or overload them.

import { cpus } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'

/** Long enough to see the start of the last job, which is its busiest time. */
const measureMs = 4_000
/** The share of the processors' time that must be unused before a further job starts. */
const minIdleShare = 0.3

interface Sharing {
  /** So many jobs always run. */
  readonly least: number
  readonly most: number
  /** Observes the processors for a while, and resolves with the share of their time that was idle. */
  readonly measureIdleShare?: () => Promise<number>
}

/** Starts the jobs in their order, each as soon as the machine has room for it, and waits for all of them. */
export async function shareMachine(
  jobs: readonly (() => Promise<void>)[],
  { least, most, measureIdleShare = measureProcessors }: Sharing,
): Promise<void> {
  const running = new Set<Promise<void>>()
  for (const job of jobs) {
    while (running.size >= Math.min(least, most)) {
      if (running.size >= most) await Promise.race(running)
      else if (((await Promise.race([measureIdleShare(), ...running])) ?? 0) >= minIdleShare) break
    }
    const started: Promise<void> = job().finally(() => running.delete(started))
    running.add(started)
  }
  await Promise.all(running)
}

async function measureProcessors(): Promise<number> {
  const before = processorTimes()
  await sleep(measureMs)
  const after = processorTimes()
  return (after.idle - before.idle) / (after.all - before.all)
}

function processorTimes(): { readonly idle: number; readonly all: number } {
  const sum = (numbers: readonly number[]): number => numbers.reduce((total, one) => total + one, 0)
  const times = cpus().map((cpu) => cpu.times)
  return { idle: sum(times.map(({ idle }) => idle)), all: sum(times.flatMap((one) => Object.values(one))) }
}
