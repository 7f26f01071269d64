import { setTimeout as sleep } from 'node:timers/promises'
import { patienceMs, until } from '../../../../infra/servers/until.ts'
import { measure } from '../common/closed-loop.ts'
import type { VerdictSystem } from './verdict-system.ts'

/** The load before a kill, which leaves entries for the restarted server to apply again. */
const load = { inFlight: 32, warmUpMs: 0, measureMs: 1_000 }
/** The interval of new transactions while there may be no leader. It limits the precision of the pause. */
const probeEveryMs = 10

export interface Restart {
  /** From the kill until a new transaction has been applied. */
  readonly pauseMs: number
  /** From the start of the process until it is ready. */
  readonly startMs: number
}

/** Kills the leader as `kill -9` does, and starts it again when the others have continued. */
export async function measureRestart(system: VerdictSystem): Promise<Restart> {
  await measure(system.decide, load)
  const { member } = await system.leader()
  member.process.signal('SIGKILL')
  const pauseMs = await timeUntilCommit(system)
  await member.exited()
  const startedMs = performance.now()
  await system.startAgain(member)
  const startMs = performance.now() - startedMs
  await system.audit()
  return { pauseMs, startMs }
}

/** Also waits for the transactions that were lost meanwhile, which the caller repeats. */
async function timeUntilCommit(system: VerdictSystem): Promise<number> {
  const startedMs = performance.now()
  let pauseMs: number | undefined
  let open = 0
  while (pauseMs === undefined) {
    if (performance.now() - startedMs > patienceMs) throw new Error(`${system.name} commits nothing after a kill.`)
    open += 1
    system.decide((isDone) => {
      open -= 1
      if (isDone) pauseMs ??= performance.now() - startedMs
    })
    await sleep(probeEveryMs)
  }
  await until(() => open === 0)
  return pauseMs
}
