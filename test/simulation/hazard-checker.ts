import {
  type DecisionRecord,
  isOpen,
  type Outcome,
  type ParticipantName,
  parseId,
  type RecordedHazard,
  type Token,
  type TransactionId,
} from '@verdict/protocol'
import type { ArrivingMessage, DepartingMessage } from '@verdict/runtime/simulated'
import type { Bank } from './bank.ts'
import type { EffectChecker } from './effect-checker.ts'
import { InvariantError } from './invariant-error.ts'
import { namingOperator } from './operator.ts'
import { readMessage } from './read-message.ts'
import type { RetentionChecker } from './retention-checker.ts'
import type { System } from './system.ts'

/** A branch that only an operator can end. */
export interface UnresolvedBranch {
  readonly participant: ParticipantName
  readonly id: TransactionId
  /** Whether it is still prepared: in quarantine, or with an outcome that it cannot apply. */
  readonly prepared: boolean
}

/** What the group's status shows an operator of a participant's branch. */
interface ShownBranch {
  readonly participant: ParticipantName
  readonly id: TransactionId
  /** How an operator ends the prepared branch at the database, if neither an outcome nor an operator command can. */
  readonly byHand: 'commit' | 'rollback' | undefined
}

/** Checks hazards (rules R8, R13, R16): each follows from data that a store lost, and every such loss is reported. */
export class HazardChecker {
  readonly #system: System
  readonly #effects: EffectChecker
  readonly #retention: RetentionChecker
  readonly #revisions = new Map<string, string>()
  /** The timeline of its store in which a participant prepared each branch. */
  readonly #preparedIn = new Map<string, { readonly history: number; readonly token: Token }>()
  /**
   * Outcomes that were sent again after the participant's store had lost them, while the group still had the record.
   */
  readonly #resentOutcomes = new Set<string>()
  /** Hazards that were recorded, although their records may be deleted since. */
  readonly #known = new Set<string>()
  /** Transactions with a forced rollback. */
  readonly #released = new Set<TransactionId>()
  /** Transactions that a group may have committed and deleted, according to its reply to an inquiry. */
  readonly #mayHaveCommitted = new Set<TransactionId>()
  /** Commits whose rows the original group has let participants delete. A restored group cannot know that. */
  readonly #deletedBeforeRestore = new Set<TransactionId>()

  constructor(system: System, effects: EffectChecker, retention: RetentionChecker) {
    this.#system = system
    this.#effects = effects
    this.#retention = retention
    system.simulation.network.observeArrivals((message) => this.#arrived(message))
  }

  /**
   * A participant that receives an outcome again finds that its store has lost it. It reports that until the group has
   * recorded the hazard.
   */
  #arrived(arriving: ArrivingMessage): void {
    const message = readMessage(arriving)
    if (message?.type !== 'outcome') return
    const { id } = message
    const bank = this.#system.banks.find(({ instances }) => instances.some(({ name }) => name === arriving.to))
    const isRecorded = this.#system.running().every((coordinator) => coordinator.record(id) !== undefined)
    if (bank !== undefined && isRecorded && this.#system.isCalm) this.#resentOutcomes.add(`${bank.name} ${id}`)
  }

  departed(departing: DepartingMessage): void {
    const message = readMessage(departing)
    if (message?.type === 'inquiryAnswer')
      for (const { id, answer, mayHaveCommitted } of message.answers) {
        if (answer === 'released') this.#released.add(id)
        if (mayHaveCommitted) this.#mayHaveCommitted.add(id)
      }
    if (message?.type === 'sweepAnswer')
      for (const { id, answer } of message.answers)
        if (answer === 'forgotten' && !this.#system.disaster?.isOfBefore(id)) this.#deletedBeforeRestore.add(id)
    // The replica that recorded the hazard may have crashed before it could reply.
    if (message?.type === 'hazardNoted')
      for (const { participant } of this.#system.coordinators.get(departing.from)?.record(message.id)?.hazards ?? [])
        this.#known.add(`${participant} ${message.id}`)
    // A branch that an operator has resolved is excused, whatever its participant finds after a restart.
    if (message?.type === 'operated' && message.found.kind === 'recorded')
      for (const { participant } of message.found.hazards) this.#known.add(`${participant} ${message.found.id}`)
    if (message?.type === 'sweep')
      for (const { id } of message.rows) this.#acknowledged(departing.from, id, 'committed')
    if (message?.type === 'ack') this.#acknowledged(departing.from, message.id, message.applied)
  }

  /**
   * An acknowledged or swept outcome must stand in a row. Below the floor the row may be deleted, or was never needed.
   */
  #acknowledged(from: string, id: TransactionId, outcome: Outcome): void {
    const bank = this.#system.banks.find(({ instances }) => instances.some(({ name }) => name === from))
    if (bank === undefined) return
    const { losses } = this.#system
    const { name, database } = bank
    const row = database.rows().find((found) => found.id === id)
    const floor = Math.max(0, ...database.floors(name as ParticipantName).values())
    if (row?.state === outcome || (row === undefined && parseId(id).epoch <= floor))
      losses.acknowledged(name, id, outcome)
    else if (!losses.has(name, id))
      throw new InvariantError(`${from} acknowledges ${outcome} of ${id}, its row has ${row?.state}`)
  }

  /** Branches that are prepared, and hazards that are open, only because a store lost data. */
  unresolved(): readonly UnresolvedBranch[] {
    const { banks, losses } = this.#system
    const prepared = banks.flatMap(({ name, database }) =>
      database
        .prepared()
        .flatMap(({ name: { id } }) =>
          losses.mayStay(name, id) ? [{ participant: name as ParticipantName, id, prepared: true }] : [],
        ),
    )
    const [coordinator] = this.#system.running()
    const hazardous = coordinator?.status().withHazards ?? []
    const open = hazardous.flatMap(({ id, hazards }) =>
      hazards.filter(isOpen).map(({ participant }) => ({ participant, id, prepared: false })),
    )
    return [...prepared, ...open]
  }

  /**
   * The branches that the group's status shows, and that only an operator can end (rule R16). `hasCommitted` returns
   * whether the other participants have applied the transaction: then a branch in quarantine is committed by hand.
   */
  shown(hasCommitted: (participant: ParticipantName, id: TransactionId) => boolean): readonly ShownBranch[] {
    const leader = this.#system
      .running()
      .map((coordinator) => coordinator.status())
      .find(({ role }) => role === 'leader')
    if (leader === undefined) return []
    // What a restored group has no outcome of is decided by an operator, and then ends by that outcome.
    const isUnaccounted = (id: TransactionId): boolean => leader.unaccounted?.some((held) => held.id === id) === true
    const quarantined = leader.troubles.flatMap(({ kind, id, participant }) =>
      kind === 'quarantined' && participant !== undefined && !isUnaccounted(id)
        ? [{ id, participant, byHand: hasCommitted(participant, id) ? ('commit' as const) : undefined }]
        : [],
    )
    const hazardous = leader.withHazards.flatMap(({ id, hazards }) =>
      hazards.filter(isOpen).map(({ participant, kind }) => ({
        id,
        participant,
        byHand: kind === 'other-branch-prepared' ? ('rollback' as const) : undefined,
      })),
    )
    return [...quarantined, ...hazardous]
  }

  /**
   * If a bank's data contradict an outcome, a hazard must be known. Excused is an outcome that was acknowledged before
   * the store lost it.
   */
  atRest(records: readonly DecisionRecord[]): void {
    const { losses } = this.#system
    for (const { id, outcome, branches, hazards } of records) {
      for (const hazard of hazards) this.#checkLost('the record', id, hazard)
      const unnamed = hazards.find(
        ({ kind, resolved }) =>
          resolved?.by === namingOperator && !resolved.because.includes(kind) && kind !== 'never-acknowledged',
      )
      if (unnamed !== undefined)
        throw new InvariantError(`${unnamed.kind} of ${id} is resolved by a command that names other hazards`)
      for (const { participant, vote } of branches) {
        // A branch that ended by its vote gets no outcome. What is done by hand to a late copy of it stays unnoticed.
        if (vote !== 'prepared' && vote !== 'unknown') continue
        const isApplied = this.#effects.has(participant, id)
        const isExpected = outcome === 'committed' && vote === 'prepared'
        // A restored group lets participants delete rows that it still has on record, so a missing row proves nothing.
        const isNews = this.#resentOutcomes.has(`${participant} ${id}`) && !this.#system.disaster?.isOfBefore(id)
        const isUnknown = losses.wasAcknowledged(participant, id, outcome) && !isNews
        if (isApplied === isExpected || isUnknown || this.#retention.wasUnknownToGroup(participant, id)) continue
        if (losses.had(participant, id) && this.#isNeverResent(id)) continue
        if (!this.#known.has(`${participant} ${id}`) && !hazards.some((hazard) => hazard.participant === participant))
          throw new InvariantError(
            `${participant} has ${isApplied ? '' : 'not '}applied ${id}, which is ${outcome}, and no hazard is known`,
          )
      }
    }
  }

  /** After a restore, the group resends only young outcomes (rule R13). */
  #isNeverResent(id: TransactionId): boolean {
    if (!this.#system.disaster?.isOfBefore(id)) return false
    return this.#system.running().every((coordinator) => {
      const record = coordinator.record(id)
      return record === undefined || 'restored' in record
    })
  }

  quarantined({ name }: Bank, id: TransactionId): void {
    const { losses } = this.#system
    if (losses.timesWentBack(name) === 0 && !this.#mayHaveCommitted.has(id))
      throw new InvariantError(`${name} quarantines ${id} as one of another timeline, and its store has had only one`)
    losses.quarantined(name, id)
  }

  /** Called after each step. */
  step(): void {
    for (const { name, database } of this.#system.banks) {
      if (this.#revisions.get(name) === database.revision) continue
      this.#revisions.set(name, database.revision)
      for (const { name: branch, history } of database.prepared())
        this.#preparedIn.set(`${name} ${branch.id}`, { history, token: branch.token })
    }
  }

  /**
   * If another store has prepared a branch, or it is committed, only an outcome or a forced rollback ends it (rule
   * R13).
   */
  discarded({ name, database }: Bank, id: TransactionId, record: DecisionRecord | undefined): void {
    const before = this.#preparedIn.get(`${name} ${id}`)
    if (this.#released.has(id)) return
    if (before?.history !== database.history)
      throw new InvariantError(`${name} rolls ${id} back, which another store has prepared, without an outcome`)
    const counted = record?.branches.find(({ participant }) => participant === name)
    if (record?.outcome === 'committed' && counted?.vote === 'prepared' && counted.token === before.token)
      throw new InvariantError(`${name} rolls ${id} back, which is committed, without an outcome`)
  }

  /** Called when a replica records a hazard. */
  recorded(replica: string, id: TransactionId, hazard: RecordedHazard): void {
    this.#known.add(`${hazard.participant} ${id}`)
    this.#checkLost(replica, id, hazard)
  }

  #checkLost(
    by: string,
    id: TransactionId,
    { participant, kind }: { participant: ParticipantName; kind: string },
  ): void {
    // An operator reports that a branch never acknowledged; its participant need not have lost anything.
    if (kind === 'never-acknowledged' || this.#system.losses.had(participant, id)) return
    if (kind === 'effects-lost' && this.#deletedBeforeRestore.has(id) && this.#system.disaster?.isOfBefore(id)) return
    throw new InvariantError(
      `${by} knows of a hazard (${kind}) of ${id} at ${participant}, which has lost nothing of it`,
    )
  }
}
