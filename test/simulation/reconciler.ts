import {
  namespace,
  type Outcome,
  ownerName,
  participantName,
  type TransactionId,
  type Unaccounted,
} from '@verdict/protocol'
import type { SimulatedWorld } from '@verdict/runtime/simulated'
import { exitCodes } from '../../packages/admin/src/process/exit-codes.ts'
import { GroupClient } from '../../packages/admin/src/requests/group-client.ts'
import type { UnaccountedTransactions } from '../../packages/cli/src/commands/backup-commands.ts'
import type { Reconciliation } from '../../packages/cli/src/reconcile/apply.ts'
import { evidenceMs } from './role-settings.ts'
import { exitCodeName, runCommand } from './run-command.ts'
import type { System } from './system.ts'

/** Pause between two looks at the group. */
const roundMs = 1_000
const timeoutMs = 1_000
/** How long a database stays down, so that the operator may decide without its journal. */
export const outageMs: number = 2 * evidenceMs
const signature = ['--by', 'dave', '--because', 'per client log', '--yes']

function pause(world: SimulatedWorld, ms: number): Promise<void> {
  return new Promise((resolve) => world.clock.after(ms, resolve))
}

/**
 * Decides the unaccounted transactions of a restored group (rule R13) once all participants run, as
 * docs/operate/backup-and-restore.md describes. The clients' results decide. If the group may have deleted a commit
 * before it was lost, the data of the other participants do.
 */
export class Reconciler {
  /** Commands that ended, by name and result. */
  readonly done: Record<string, number> = {}
  /** Whether a database is down, or is going to be. */
  isInOutage: boolean
  readonly #system: System

  constructor(system: System) {
    this.#system = system
    this.isInOutage = system.hasOutage
    system.unreadBank?.database.crash() // the end of the faults has started it
    system.simulation.process('reconciler', (world) => this.#main(world)).start()
  }

  async #main(world: SimulatedWorld): Promise<void> {
    const groupClient = new GroupClient(world, namespace(), ownerName('admin'), timeoutMs)
    if (this.isInOutage) await this.#decideInOutage(groupClient, world)
    for (;;) {
      await pause(world, roundMs)
      for (const found of await this.#applyEvidence(groupClient, world)) await this.#decide(groupClient, world, found)
    }
  }

  /** Tries to abort whatever the bank without a database seems to lack, and then starts that database (rule R41). */
  async #decideInOutage(groupClient: GroupClient, world: SimulatedWorld): Promise<void> {
    while (this.#system.unreadBank === undefined) await pause(world, roundMs)
    const { name, database } = this.#system.unreadBank
    const hasCommitted = (id: string): boolean => database.effects().some((effect) => effect.name.id === id)
    await pause(world, outageMs)
    const boldest = ['group', 'reconcile', '--apply', '--abort-unapplied', '--json']
    const { out } = await runCommand(groupClient, world, ...boldest)
    const { transactions: plan = [] } = out === '' ? {} : (JSON.parse(out) as Reconciliation)
    for (const { id, outcome } of plan)
      if (outcome === 'aborted' && hasCommitted(id))
        throw new Error(`R41: the plan aborts ${id}, which ${name} has committed`)
    for (const { id, missing } of await this.#applyEvidence(groupClient, world)) {
      if (missing?.includes(participantName(name)) === false) continue
      const { code } = await runCommand(groupClient, world, 'txn', 'abort', id, ...signature)
      this.#count(`abort during an outage: ${exitCodeName(code)}`)
      if (code === exitCodes.ok && hasCommitted(id))
        throw new Error(`R41: txn abort has accepted ${id}, which ${name} has committed`)
    }
    database.restart()
    this.isInOutage = false
  }

  /** Lets `--apply` decide what the journals prove (rule R41), and returns the rest of what is old enough. */
  async #applyEvidence(groupClient: GroupClient, world: SimulatedWorld): Promise<readonly Unaccounted[]> {
    const list = async (): Promise<readonly Unaccounted[]> => {
      const { code, out } = await runCommand(groupClient, world, 'group', 'reconcile', '--json')
      const { unaccounted = [] } = code === exitCodes.ok ? (JSON.parse(out) as UnaccountedTransactions) : {}
      return unaccounted.filter(({ ageMs }) => ageMs >= evidenceMs)
    }
    const before = await list()
    if (before.length === 0) return []
    const { code } = await runCommand(groupClient, world, 'group', 'reconcile', '--apply', ...signature)
    this.#count(`apply: ${exitCodeName(code)}`)
    return await list()
  }

  #count(how: string): void {
    this.done[how] = (this.done[how] ?? 0) + 1
  }

  async #decide(groupClient: GroupClient, world: SimulatedWorld, found: Unaccounted): Promise<void> {
    const isOtherAttempt = this.#isOtherAttempt(found)
    const clientGotCommit = !isOtherAttempt && this.#clientGot(found.id, 'committed')
    if (clientGotCommit) this.#checkEvidence(found)
    const isWhole = found.missing?.length === 0
    const isLogged = found.inLog === 'committed' && isWhole && !this.#clientGot(found.id, 'aborted')
    const what = !isOtherAttempt && (clientGotCommit || isLogged || this.#mayBeApplied(found)) ? 'commit' : 'abort'
    // All branches voted `prepared`, but some had nothing to commit, or committed before their group and another
    // database were lost.
    const isPartly = what === 'commit' && !isWhole
    const because = [...signature, ...(isPartly ? ['--partly'] : [])]
    if (found.mayBeForgotten) because.push('--data-checked')
    if (found.inLog === (what === 'commit' ? 'aborted' : 'committed')) because.push('--against-log')
    if (isOtherAttempt) this.#system.disaster?.abortedAsOtherAttempt.add(found.id)
    const { code, err } = await runCommand(groupClient, world, 'txn', what, found.id, ...because)
    const how = `${what}: ${exitCodeName(code)}`
    this.#count(how)
    this.#system.simulation.note('reconciler', `${found.id} ${how} ${err.trimEnd()}`)
  }

  #clientGot(id: TransactionId, outcome: Outcome): boolean {
    return this.#system.clients.some(({ results }) => results.some((one) => one.id === id && one.outcome === outcome))
  }

  /** Whether the id was used for different calls, and the receipt of its commit does not name these branches. */
  #isOtherAttempt({ id, heldBy }: Unaccounted): boolean {
    return this.#system.clients
      .flatMap(({ results }) => results.filter((one) => one.id === id && one.outcome === 'committed'))
      .some(({ participants }) => participants !== undefined && heldBy.some((name) => !participants.includes(name)))
  }

  /** An operator who cannot contact the client must find the decision in the old log. */
  #checkEvidence({ id, inLog, mayBeForgotten }: Unaccounted): void {
    const { disaster } = this.#system
    const isKnown = disaster?.hasInLog(id) || (disaster?.wasStopped && !mayBeForgotten)
    if (isKnown && inLog !== 'committed')
      throw new Error(`A client got committed for ${id}, and the group does not show that the old log has it`)
  }

  /**
   * The record and rows of a commit may have been deleted before a participant's database came back. Then the data of
   * the other participants decide.
   */
  #mayBeApplied({ id, mayBeForgotten }: Unaccounted): boolean {
    const { banks, disaster, minRetentionMs } = this.#system
    if (!mayBeForgotten && (disaster?.lostMs ?? 0) < minRetentionMs) return false
    return banks.some(({ database }) => database.effects().some(({ name }) => name.id === id))
  }
}
