import type { InstanceId, TransactionId } from '@verdict/protocol'
import type { Branch } from '../../packages/participant/src/core/branch.ts'
import { describeRow, type ListName } from './describe-message.ts'
import type { ModelMessage } from './message.ts'
import { advanceParticipant } from './participant.ts'
import { type Behavior, isWriting, type Participant, type ParticipantEvent } from './participant-state.ts'

/** What was last shown of a branch. */
type Shown = Pick<Branch, 'token' | 'stage' | 'started'>

export type Send = (from: string, mail: ModelMessage) => void

/**
 * A participant of a transcript. Its database opens branches and runs calls at once, and writes a row when the script
 * lets it flush.
 */
export class Service {
  readonly participant: Participant
  #behavior: Behavior = {
    prepares: ['prepared'],
    isSlow: true,
    openings: 8,
    dies: 'never',
    callsFail: false,
    calls: ['writes'],
  }
  readonly #listName: ListName
  readonly #show: (line: string) => void
  readonly #branches = new Map<InstanceId, Shown>()
  #row: string

  constructor(participant: Participant, listName: ListName, show: (line: string) => void) {
    this.participant = participant
    this.#listName = listName
    this.#show = show
    this.#row = this.onDisk
  }

  get onDisk(): string {
    return describeRow(this.participant.resource, this.#listName)
  }

  /** From now on its database refuses whatever it is to write. */
  refuse(): void {
    this.#behavior = { ...this.#behavior, prepares: ['refused'] }
  }

  /** From now on operations that it runs only read. */
  read(): void {
    this.#behavior = { ...this.#behavior, calls: ['reads'] }
  }

  /** From now on operations that it runs fail. */
  fail(): void {
    this.#behavior = { ...this.#behavior, callsFail: true }
  }

  /** The indexes of all instances that are alive. */
  get indexes(): readonly number[] {
    return this.participant.instances.flatMap(({ isAlive }, index) => (isAlive ? [index] : []))
  }

  /** The index of the named instance if it runs; without a name, of any running one. */
  indexOfInstance(name: InstanceId | undefined): number {
    return this.participant.instances.findIndex(
      (instance) => instance.isAlive && (name === undefined || instance.name === name),
    )
  }

  take(event: ParticipantEvent, id: TransactionId, send: Send): void {
    this.#step(event, id, send)
    this.participant.instances.forEach(({ branch }, instance) => {
      while (branch !== undefined && (branch.stage === 'opening' || branch.running))
        this.#step({ kind: 'worked', instance }, id, send)
    })
  }

  /** Every instance whose database is writing a row has it on disk now. Whether any had. */
  flush(id: TransactionId, send: Send): boolean {
    const writing = this.participant.instances.flatMap(({ branch }, instance) =>
      branch !== undefined && isWriting(branch) ? [instance] : [],
    )
    for (const instance of writing) this.take({ kind: 'worked', instance }, id, send)
    return writing.length > 0
  }

  #step(event: ParticipantEvent, id: TransactionId, send: Send): void {
    const sender = 'instance' in event ? this.participant.instances[event.instance]?.name : undefined
    // Actions are shown before the messages that follow them.
    const emit = (mail: ModelMessage): void => {
      this.#showChanges()
      send(sender ?? this.participant.name, mail)
    }
    advanceParticipant(this.participant, event, id, this.#behavior, emit, (...options) => worst(options))
    this.#showChanges()
  }

  #showChanges(): void {
    const row = this.onDisk
    if (row !== this.#row) this.#show(`${this.participant.name} has on disk: ${row}`)
    this.#row = row
    for (const { name, branch, isAlive } of this.participant.instances) {
      const before = this.#branches.get(name)
      if (!isAlive || branch === undefined) continue
      const { token, stage, started, sealed } = branch
      this.#branches.set(name, { token, stage, started })
      const known = before?.token === token ? before : undefined
      if (started > (known?.started ?? 0)) this.#show(`${name} ${describeWork(branch)}`)
      if (stage === known?.stage) continue
      if (isWriting(branch) && sealed !== undefined) {
        const written = stage === 'preparing' ? 'prepared' : 'committed'
        this.#show(`${name} writes row ${written} for ${this.#listName(sealed.digest)}`)
      }
      if (stage === 'rolled-back') this.#show(`${name} rolls back ${token}`)
    }
  }
}

function describeWork({ nonce, started, token }: Branch): string {
  if (nonce === undefined) return `opens ${token} and runs the operation`
  return started === 1 ? `opens ${token} and runs call 1` : `runs call ${started} in ${token}`
}

/** Where the model has a choice, the script has enabled the worst option, which is the last one. */
function worst<Option>(options: readonly Option[]): Option {
  const last = options.at(-1)
  if (last === undefined) throw new Error('Broken invariant: a choice without options.')
  return last
}
