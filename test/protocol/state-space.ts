import type { InstanceId } from '@verdict/protocol'
import { applied } from './log.ts'
import { describe, type ModelMessage, type Proposal, type ToParticipant } from './message.ts'
import type { Participant, ParticipantEvent } from './participant-state.ts'
import { logSlot, Parts, participantSlot, replicaSlot, replicas } from './parts.ts'
import type { Faults } from './scenario.ts'
import { at, isSame, type State, type Successor } from './state.ts'
import type { Steps, Way } from './steps.ts'

// Offsets in the table of known numbers, far enough apart.
const appended = 2 ** 16
const bounced = 2 ** 17
const electing = 2 ** 18
const spending = 2 ** 19
const crashing = spending + 64
const losing = spending + 256

type Received = Exclude<ModelMessage, Proposal>

/** An event at one part: the ways in which it can go, and its description for a trace. */
interface Move {
  readonly ways: readonly Way[]
  readonly label: () => string
}

/** What a message does to a part in one of its states. */
interface Reaction {
  readonly moves: readonly Move[]
  /** The dead instance that the message is addressed to. */
  readonly unreachable?: InstanceId | undefined
}

/** All parts of a scenario together: in which state it begins, and which states follow which. */
export class StateSpace extends Parts {
  #found: Successor[] = []
  #delivered: number | undefined
  /** While it is set, steps that change a part are left out. */
  #isSaturating = false
  /** By slot, by the state of the part and whether it is the live replica, and by message. */
  readonly #reactions: Reaction[][][] = []
  /** By slot, and by the state of the part and whether it is the live replica. */
  readonly #ownMoves: (readonly Move[])[][] = []
  /**
   * By slot and by the state of the part, as bits of a state: the messages that are known to make it send nothing
   * unless it changes.
   */
  readonly #silent: number[][][] = []

  /** Where a search begins. */
  initial(): State {
    return this.scenario.isCalled ? this.#called(this.start()) : this.start()
  }

  successors(state: State): readonly Successor[] {
    this.#found = []
    this.#isSaturating = false
    for (const number of this.mailsIn(state)) this.#deliver(state, number)
    this.#delivered = undefined
    for (let slot = replicaSlot; slot < this.wordSlot; slot += 1) this.#idle(state, slot)
    this.#fail(state)
    return this.#found
  }

  /**
   * Sends whatever can be sent without any other change. Nothing ever waits for the absence of a message, so that
   * whatever can happen without these can happen with them: nothing is overlooked, and sets that differ only in them
   * need not be distinguished.
   */
  saturated(before: State, state: State, note?: (step: Successor) => void): State {
    let full = state
    const fresh = this.mailsIn(state, before)
    const send = (): void => {
      if (this.#found.length === 0) return
      for (const step of this.#found) {
        const sent = step.sent.filter((number) => !this.hasMail(full, number))
        if (sent.length === 0) continue
        full = this.withMails(full, sent)
        note?.({ ...step, state: full, sent })
        fresh.push(...sent)
      }
      this.#found = []
    }
    this.#found = []
    this.#isSaturating = true
    for (let slot = replicaSlot; slot < this.wordSlot; slot += 1) {
      if (before[slot] === full[slot] && before[0] === full[0]) continue
      this.#delivered = undefined
      this.#idle(full, slot)
      const silent = rowOf(rowOf(this.#silent, slot), this.#situation(full, slot))
      for (const number of this.mailsIn(full, silent)) {
        this.#deliver(full, number, slot)
        if (this.#isSilent(full, slot, number)) this.addMail(silent, number)
      }
      send()
    }
    for (let number = fresh.pop(); number !== undefined; number = fresh.pop()) {
      this.#deliver(full, number)
      send()
    }
    return full
  }

  /**
   * Whether a message that was just delivered to a part makes it send nothing without a change, whatever the other
   * parts do.
   */
  #isSilent(state: State, slot: number, number: number): boolean {
    if (this.mail(number).to === 'log') return slot !== replicaSlot + this.liveReplica(state)
    const reaction = this.#reactions[slot]?.[this.#situation(state, slot)]?.[number]
    if (reaction === undefined) return true // it is addressed to another part
    const sends = ({ next, sent }: Way): boolean => next === state[slot] && sent.length > 0
    return reaction.unreachable === undefined && !reaction.moves.some(({ ways }) => ways.some(sends))
  }

  /** The calls of every run are made and answered, and nothing else has happened. */
  #called(start: State): State {
    let state = start
    while (!this.runs(state).every(({ stage }) => stage === 'committing')) {
      const next = this.successors(state).find(({ label }) => /^run \d began|^look|^call|^result|worked$/.test(label()))
      if (next === undefined) throw new Error('Broken invariant: calls without a fault come to no end.')
      state = next.state
    }
    return state
  }

  /** Delivers to all listeners; with `only`, to the parts that this one can receive. */
  #deliver(state: State, number: number, only?: number): void {
    const mail = this.mail(number)
    this.#delivered = number
    switch (mail.to) {
      case 'log':
        if (only === undefined || only === replicaSlot + this.liveReplica(state)) this.#append(state, mail, number)
        return
      case 'group':
        for (let slot = replicaSlot; slot < participantSlot; slot += 1)
          if (only === undefined || only === slot) this.#receive(state, slot, mail, number)
        return
      case 'participant': {
        if (only !== undefined && (only < participantSlot || only >= this.runSlot)) return
        const index = this.indexes.get(mail.participant)
        if (index === undefined)
          throw new Error(`Broken invariant: a message to ${mail.participant}, which does not exist.`)
        if (only !== undefined && only !== participantSlot + index) return
        const { unreachable } = this.#receive(state, participantSlot + index, mail, number)
        if (unreachable !== undefined) this.#bounce(state, mail, number, unreachable)
        return
      }
      case 'run':
        if (only === undefined || only === this.runSlot + mail.run)
          this.#receive(state, this.runSlot + mail.run, mail, number)
        return
    }
  }

  #receive(state: State, slot: number, mail: Received, number: number): Reaction {
    const known = rowOf(rowOf(this.#reactions, slot), this.#situation(state, slot))
    const reaction = known[number] ?? this.#reactionTo(mail, state, slot)
    known[number] = reaction
    for (const { ways, label } of reaction.moves) this.#take(state, slot, ways, label)
    return reaction
  }

  /** A number for all that the moves of a part depend on: its state, and whether it is the live replica. */
  #situation(state: State, slot: number): number {
    return slot < participantSlot
      ? 2 * at(state, slot) + (slot === replicaSlot + this.liveReplica(state) ? 1 : 0)
      : at(state, slot)
  }

  #reactionTo(mail: Received, state: State, slot: number): Reaction {
    const part = at(state, slot)
    switch (mail.to) {
      case 'group': {
        const steps = this.replicaSteps
        if (steps.at(part).leading === undefined) return { moves: [] }
        const index = slot - replicaSlot
        const confirmed = index === this.liveReplica(state)
        const ways = steps.ways(part, steps.eventOf({ kind: 'received', mail, confirmed }))
        return {
          moves: [{ ways, label: () => `${describe(mail)} at replica ${index}${confirmed ? '' : ' (deposed)'}` }],
        }
      }
      case 'participant': {
        const steps = this.stepsAt(this.participantSteps, slot - participantSlot)
        const { instances } = steps.at(part)
        const isNamed = mail.instance !== undefined && mail.instance !== 'all'
        const moves = instances.flatMap(({ name, isAlive }, instance) => {
          if (!isAlive || (isNamed && mail.instance !== name)) return []
          const ways = steps.ways(part, steps.eventOf({ kind: 'received', instance, mail }))
          return [{ ways, label: () => (isNamed ? describe(mail) : `${describe(mail)} at ${name}`) }]
        })
        return { moves, unreachable: instances.find(({ name, isAlive }) => !isAlive && name === mail.instance)?.name }
      }
      case 'run': {
        const steps = this.stepsAt(this.runSteps, mail.run)
        const ways = steps.ways(part, steps.eventOf({ kind: 'received', mail }))
        return { moves: [{ ways, label: () => describe(mail) }] }
      }
    }
  }

  /** No instance listened, which the bus reports to a leader that sent such a message. */
  #bounce(state: State, { participant, message }: ToParticipant, number: number, instance: InstanceId): void {
    const { type } = message
    if (type !== 'prepare' && type !== 'outcome') return
    const event = this.numbered(number, bounced, () =>
      this.replicaSteps.eventOf({ kind: 'unreachable', participant, instance, sent: type }),
    )
    for (let index = 0; index < replicas; index += 1) {
      const slot = replicaSlot + index
      if (this.replicaSteps.at(at(state, slot)).leading === undefined) continue
      this.#take(
        state,
        slot,
        this.replicaSteps.ways(at(state, slot), event),
        () => `replica ${index} learns that ${instance} does not listen`,
      )
    }
  }

  /** Commits an entry: late, out of order or again, whichever replica proposed it. Raft allows less. */
  #append(state: State, { command, term }: Proposal, number: number): void {
    const log = this.numbered(number, appended + at(state, logSlot), () =>
      this.spaces.numberOf(applied(this.spaceIn(state), command).space),
    )
    const isChanged = log !== at(state, logSlot)
    if (isChanged && this.#isSaturating) return
    const own = term === this.circumstances(state).term
    const event = this.numbered(number, 2 * at(state, logSlot) + (own ? 1 : 0), () =>
      this.replicaSteps.eventOf({ kind: 'applied', ...applied(this.spaceIn(state), command), own }),
    )
    const slot = replicaSlot + this.liveReplica(state)
    const ways = this.replicaSteps.ways(at(state, slot), event)
    const label = (): string => `the log applies: ${describe(this.mail(number))} (proposed in term ${term})`
    this.#take(isChanged ? state.with(logSlot, log) : state, slot, ways, label, state)
  }

  #idle(state: State, slot: number): void {
    const known = rowOf(this.#ownMoves, slot)
    const situation = this.#situation(state, slot)
    known[situation] ??= this.#movesWithoutMail(state, slot)
    for (const { ways, label } of known[situation]) this.#take(state, slot, ways, label)
  }

  #movesWithoutMail(state: State, slot: number): readonly Move[] {
    const part = at(state, slot)
    const movesOf = <Part, Event>(steps: Steps<Part, Event>, describeEvent: (event: number) => string): Move[] =>
      steps.ownEvents(part).map((event) => ({ ways: steps.ways(part, event), label: () => describeEvent(event) }))
    if (slot < participantSlot) {
      const index = slot - replicaSlot
      const suffix = index === this.liveReplica(state) ? '' : ' (deposed)'
      return movesOf(this.replicaSteps, (event) => `replica ${index}${suffix}: ${this.replicaSteps.event(event).kind}`)
    }
    if (slot < this.runSlot) {
      const steps = this.stepsAt(this.participantSteps, slot - participantSlot)
      return movesOf(steps, (event) => this.#nameOf(steps, part, event))
    }
    const index = slot - this.runSlot
    const steps = this.stepsAt(this.runSteps, index)
    return movesOf(steps, (event) => `run ${index} ${steps.event(event).kind}`)
  }

  #nameOf(steps: Steps<Participant, ParticipantEvent>, state: number, event: number): string {
    const own = steps.event(event)
    return 'instance' in own ? `${steps.at(state).instances[own.instance]?.name}: ${own.kind}` : own.kind
  }

  #fail(state: State): void {
    const { term, left } = this.circumstances(state)
    if (left.elections > 0) this.#elect(state, term + 1)
    if (left.instanceCrashes > 0) {
      this.participantSteps.forEach((steps, index) => {
        const slot = participantSlot + index
        steps.at(at(state, slot)).instances.forEach(({ isAlive, name }, instance) => {
          if (!isAlive || !this.#mayDie(index, at(state, slot))) return
          const event = this.numbered(index, crashing + instance, () => steps.eventOf({ kind: 'crashed', instance }))
          const spent = this.#spend(state, 'instanceCrashes')
          this.#take(
            spent,
            slot,
            steps.ways(at(state, slot), event),
            () => `${name} is gone, another one starts`,
            state,
            true,
          )
        })
      })
    }
    if (left.lostBranches > 0) {
      this.participantSteps.forEach((steps, index) => {
        const slot = participantSlot + index
        const { name, resource } = steps.at(at(state, slot))
        if (resource.row.state !== 'prepared') return
        const event = this.numbered(index, losing, () => steps.eventOf({ kind: 'lost' }))
        const label = (): string => `the database of ${name} loses its prepared branch`
        this.#take(this.#spend(state, 'lostBranches'), slot, steps.ways(at(state, slot), event), label, state, true)
      })
    }
  }

  #mayDie(index: number, participant: number): boolean {
    const dies = this.scenario.participants[index]?.dies
    if (dies !== 'once prepared') return dies === 'at any time'
    return this.stepsAt(this.participantSteps, index).at(participant).resource.row.state === 'prepared'
  }

  #elect(state: State, term: number): void {
    const next = [...this.#spend(state, 'elections', term)]
    if (!this.scenario.deposedActs) {
      const [gone] = this.replicaSteps.ways(
        at(state, replicaSlot + this.liveReplica(state)),
        this.replicaSteps.eventOf({ kind: 'gone' }),
      )
      next[replicaSlot + this.liveReplica(state)] = gone?.next ?? 0
    }
    const index = (term - 1) % replicas
    const event = this.numbered(term, electing + at(state, logSlot), () =>
      this.replicaSteps.eventOf({ kind: 'elected', term, space: this.spaceIn(state) }),
    )
    this.#take(
      next,
      replicaSlot + index,
      this.replicaSteps.ways(at(next, replicaSlot + index), event),
      () => `replica ${index} leads in term ${term}`,
      state,
      true,
    )
  }

  #spend(state: State, fault: keyof Faults, term?: number): State {
    const { left, term: before } = this.circumstances(state)
    const after = [...state]
    after[0] = this.numbered(at(state, 0), spending + Object.keys(left).indexOf(fault), () =>
      this.allCircumstances.numberOf({ term: term ?? before, left: { ...left, [fault]: left[fault] - 1 } }),
    )
    return after
  }

  /** A part takes a step. `before` is the state that is compared with, when something else has changed already. */
  #take(
    state: State,
    slot: number,
    ways: readonly Way[],
    label: () => string,
    before: State = state,
    isFault = false,
  ): void {
    for (const way of ways) {
      if (way.next !== state[slot]) {
        if (this.#isSaturating) continue
      } else if (before === state && this.hasMails(state, way.sent)) continue
      const after = this.afterWay(state, slot, way)
      if (before !== state && isSame(before, after)) continue
      const sent = way.sent.filter((number) => !this.hasMail(state, number))
      this.#found.push({
        state: after,
        delivered: this.#delivered,
        label: () => `${label()}${way.chosen}`,
        isFault,
        sent,
      })
    }
  }
}

/** The row of a table, which is created when it is first used. */
function rowOf<Cell>(table: Cell[][], index: number): Cell[] {
  table[index] ??= []
  return table[index]
}
