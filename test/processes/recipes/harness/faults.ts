// The faults that every recipe must survive.
import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'vitest'
import type { Fate } from '../../../../infra/servers/database-proxy.ts'
import type { System } from './system.ts'

/** Longer than a whole request, and shorter than Verdict waits for a commit by default. */
const lateCommitMs = 300
/** An outage ends with the request, or after this time if the recipe retries. It exceeds a budget and its grace. */
const longestOutageMs = 20_000

const onePhaseCommit = /commit\0|xa commit/i
/** A vote. A serializable transaction may prepare an anchor earlier, while its calls are still running. */
const prepare = /prepare transaction (?!'verdict-anchor_)|xa prepare/i
const commitPrepared = /commit prepared|xa commit/i

export type FaultKind = 'none' | 'concurrency' | 'abort' | 'late commit' | 'in doubt' | 'repeat' | 'restart'

/** Sends the recipe's request for a customer, and records the reply. */
export type Send = (customer: number) => Promise<void>

export interface Fault {
  readonly kind: FaultKind
  readonly title: string
  readonly run: (system: System, send: Send) => Promise<void>
}

const noFault: Fault = { kind: 'none', title: 'without a fault', run: (_, send) => send(1) }

/** The faults for a recipe whose transaction writes to these databases. */
export function faultsOf(writes: readonly string[], isOnePhase: boolean): Fault[] {
  const last = writes.at(-1) ?? ''
  return [
    noFault,
    { kind: 'concurrency', title: 'with two concurrent requests', run: (_, send) => sendTogether(send, 1, 2) },
    {
      kind: 'repeat',
      title: 'with a repeated delivery',
      run: (_, send) => sendTogether(send, 1, 1).then(() => send(1)),
    },
    abort(last, isOnePhase ? onePhaseCommit : prepare),
    ...writes.map(lateCommit),
    ...writes.map((name) => restart(name, isOnePhase ? onePhaseCommit : commitPrepared)),
    ...(['send', 'cut'] as const).map((fate) => (isOnePhase ? stalledCommit : deadCoordinator)(last, fate)),
  ]
}

async function sendTogether(send: Send, ...customers: number[]): Promise<void> {
  await Promise.all(customers.map((customer) => send(customer)))
}

/** Aborts at the last moment, when all of the recipe's code in the transaction has succeeded. */
function abort(name: string, vote: RegExp): Fault {
  const run: Fault['run'] = async (system, send) => {
    using trap = system.database(name).proxy.before(vote, async () => 'cut')
    await send(1)
    expect(trap.isHit, `${name} was sent ${vote}`).toBe(true)
  }
  return { kind: 'abort', title: 'with an abort', run }
}

function lateCommit(name: string): Fault {
  const run: Fault['run'] = async (system, send) => {
    const { proxy } = system.database(name)
    proxy.commitDelayMs = lateCommitMs
    try {
      await sendTogether(send, 1, 2)
      await system.settle()
    } finally {
      proxy.commitDelayMs = 0
    }
  }
  return { kind: 'late commit', title: `with a late commit in ${name}`, run }
}

function restart(name: string, commit: RegExp): Fault {
  const run: Fault['run'] = async (system, send) => {
    const database = system.database(name)
    let restarted: Promise<Fate> | undefined
    using trap = database.proxy.before(commit, () => {
      restarted = database.restart().then(() => 'cut')
      return restarted
    })
    await send(1)
    await expect.poll(() => trap.isHit, { message: `${name} was sent ${commit}` }).toBe(true)
    await restarted
  }
  return { kind: 'restart', title: `with a crash and restart of the database ${name} at the commit`, run }
}

/** The only Verdict server dies during the vote, and returns when the caller has given up. */
function deadCoordinator(name: string, fate: Fate): Fault {
  const run: Fault['run'] = async (system, send) => {
    const member = system.cluster.member('a')
    using trap = system.database(name).proxy.before(prepare, () => member.kill().then(() => fate))
    const sent = send(1)
    await endOfOutage(sent)
    expect(trap.isHit, `${name} was sent ${prepare}`).toBe(true)
    await system.cluster.start()
    await sent
  }
  return { kind: 'in doubt', title: titleOfDoubt(fate), run }
}

/** A one-phase commit stays in the network until the caller has given up. */
function stalledCommit(name: string, fate: Fate): Fault {
  const run: Fault['run'] = async (system, send) => {
    using trap = system.database(name).proxy.before(onePhaseCommit, () => endOfOutage(sent).then(() => fate))
    const sent = send(1)
    await sent
    expect(trap.isHit, `${name} was sent ${onePhaseCommit}`).toBe(true)
  }
  return { kind: 'in doubt', title: titleOfDoubt(fate), run }
}

function titleOfDoubt(fate: Fate): string {
  return `in doubt, when the last statement ${fate === 'send' ? 'arrives' : 'is lost'}`
}

async function endOfOutage(sent: Promise<void>): Promise<void> {
  await Promise.race([Promise.allSettled([sent]), sleep(longestOutageMs, undefined, { ref: false })])
}
