import { decodeCommand } from '@verdict/coordinator/internal'
import type { DecisionRecord, Message, Outcome, StatusReport, TransactionId } from '@verdict/protocol'
import type { ArrivingMessage, DepartingMessage } from '@verdict/runtime/simulated'
import { decodeMessage } from '../../packages/raft/test/decode-message.ts'
import { type Bank, countedCall } from './bank.ts'
import { BranchStates } from './branch-states.ts'
import { statesInMessage, statesInParticipantEvent, statesInReplicaEvent } from './observed-states.ts'
import { readMessage } from './read-message.ts'
import { replayerName } from './replayer.ts'
import { countWaits } from './statement-hooks.ts'
import type { System } from './system.ts'

/**
 * Counts the states of the protocol that a history reaches, including each pair of a role's state and a message that it
 * receives. Reads only messages, stores, logs and the roles' events.
 */
export class Coverage {
  /** How often each state was reached. `states.ts` lists all names. */
  readonly reached = new Map<string, number>()
  readonly #system: System
  readonly #rows: BranchStates
  /** The newest decision of each id that a leader has proposed, and the term and index of its entry. */
  readonly #proposed = new Map<TransactionId, { readonly entry: string; readonly outcome: Outcome }>()

  constructor(system: System) {
    this.#system = system
    this.#rows = new BranchStates(system.banks)
    const { network } = system.simulation
    network.observe((message) => this.#reach(this.#departed(message)))
    network.observeArrivals((message) => this.#reach(this.#arrived(message)))
    countWaits(system.simulation, this.reached)
    for (const bank of system.banks) bank.onEvent((_, event) => this.#reach(statesInParticipantEvent(event)))
    system.onEvent((_, event) => this.#reach(statesInReplicaEvent(event)))
  }

  /** Counts the outcomes in the records at the end, and the results of clients. */
  atRest(records: readonly DecisionRecord[]): void {
    for (const { outcome, actor, branches } of records) {
      this.#reach([`R3 ${outcome} by ${actor.kind}`])
      this.#reach(branches.map(({ vote }) => `R10 ${outcome}, a branch voted ${vote}`))
    }
    for (const { results } of this.#system.clients) {
      this.#reach(results.map(({ outcome, hazards }) => `R17 client got ${outcome}${hazards ? ' with hazards' : ''}`))
      const committed = results.filter(({ outcome }) => outcome === 'committed')
      const passed = committed
        .flatMap(({ deferred = [] }) => deferred)
        .filter(({ storingBank, to }) => storingBank !== to)
      this.#reach(passed.map(() => 'R31 call passed on'))
    }
    const counted = this.#system.banks.flatMap(({ database }) => [...database.values().keys()].flatMap(countedCall))
    this.#reach(counted.map(({ end }) => `R30 call ${end}`))
  }

  #departed(departing: DepartingMessage): readonly string[] {
    if (departing.from === replayerName) return []
    if (departing.subject.includes('.raft.')) return this.#replicated(departing.payload)
    const message = readMessage(departing)
    return message === undefined ? [] : statesInMessage(message)
  }

  #arrived(arriving: ArrivingMessage): readonly string[] {
    const message = readMessage(arriving)
    if (message === undefined) return []
    const bank = this.#system.banks.find(({ instances }) => instances.some(({ name }) => name === arriving.to))
    return bank === undefined ? this.#atReplica(arriving.to, message) : this.#atParticipant(bank, message)
  }

  #atParticipant(bank: Bank, message: Message): readonly string[] {
    const row = (id: TransactionId): string => this.#rows.at(bank, id)
    switch (message.type) {
      case 'call':
        return [`R5 ${message.n === 1 ? 'first' : 'later'} call × ${row(message.id)}`]
      case 'release':
        return [`R3 release × ${row(message.id)}`]
      case 'prepare':
      case 'seal':
        return [`R4 prepare × ${this.#rows.at(bank, message.id, { digest: message.digest })}`]
      case 'alone':
        return [`R9 alone × ${row(message.id)}`]
      case 'outcome': {
        const { id, outcome, digest, token } = message
        // An abort is matched by its list alone, whichever opening was counted.
        const meant = outcome === 'committed' ? { digest, token } : { digest }
        return [`R8 ${this.#rows.at(bank, id, meant)} × ${outcome}`]
      }
      case 'inquiryAnswer':
        return message.answers.map(({ id, digest, token, answer }) => {
          const meant = answer === 'committed' ? { digest, token } : { digest }
          return `R8 ${this.#rows.at(bank, id, meant)} × ${answer}`
        })
      default:
        return []
    }
  }

  #atReplica(replica: string, message: Message): readonly string[] {
    const coordinator = this.#system.coordinators.get(replica)
    if (coordinator === undefined) return []
    const record = (id: TransactionId): string => stateOf(coordinator.record(id))
    switch (message.type) {
      case 'commit': {
        const found = coordinator.record(message.id)
        const list = found === undefined || found.digest === message.digest ? '' : ' of another list'
        return [`R1 commit × ${record(message.id)}${list}`]
      }
      case 'look':
        return message.ids.map((id) => `R3 look × ${record(id)}`)
      case 'vote':
        return [`R2 vote ${message.vote.kind} × ${record(message.id)}`]
      case 'ack':
        return [`R10 ack ${message.applied} × ${record(message.id)}`]
      case 'inquiry':
        return message.branches.map(({ id, list }) => {
          return `R6 inquiry ${list === undefined ? 'without' : 'with'} list × ${record(id)}`
        })
      case 'operate':
        return [`R16 ${message.order.kind} × ${record(message.id)}`]
      case 'reconfigure':
        return [`R15 ${message.change} × ${standingOf(message.replica, coordinator.status())}`]
      default:
        return []
    }
  }

  /**
   * If a second decision of an id is proposed, the log has the first one already (rule R1), or the first leader was
   * deposed.
   */
  #replicated(payload: Uint8Array): readonly string[] {
    const message = decodeMessage(payload)
    if (message.kind !== 'append') return []
    return message.entries.flatMap(({ kind, command: bytes, term, index }) => {
      const command = kind === 'command' ? decodeCommand(bytes) : undefined
      if (command?.kind !== 'decide') return []
      const { id, outcome } = command.decision
      const entry = `${term}/${index}`
      const before = this.#proposed.get(id)
      if (before?.entry === entry) return []
      this.#proposed.set(id, { entry, outcome })
      if (before === undefined) return ['R1 first decision']
      return [before.outcome === outcome ? 'R1 decided again' : 'R1 decided again, otherwise']
    })
  }

  #reach(names: readonly string[]): void {
    for (const name of names) this.reached.set(name, (this.reached.get(name) ?? 0) + 1)
  }
}

/** What a replica is in the membership of the leader that gets a command about it. */
function standingOf(replica: string, { replica: leader, voters = [], learners = [] }: StatusReport): string {
  if (replica === leader) return 'leader'
  if (voters.includes(replica)) return 'voter'
  return learners.includes(replica) ? 'learner' : 'stranger'
}

function stateOf(record: DecisionRecord | undefined): string {
  if (record === undefined) return 'no record'
  return record.settled ? `settled ${record.outcome}` : record.outcome
}
