import {
  type Key,
  type LogOperation,
  logParticipant,
  maxStepsBytes,
  type Payload,
  ProtocolError,
  type Revision,
} from '@verdict/protocol'
import { ClientError } from './errors.ts'

/** Leases that one transaction requires, plus settings that it reads or changes. They are sent as the operations of one branch. */
export const maxSteps = 64

/** Bytes of a log operation besides its value: the longest name, and a number. */
const stepBytes = 160

/** A setting as a transaction has read it. Its revision is 0 if it had no value. */
export interface SettingRead {
  readonly revision: Revision
  readonly value: Payload | undefined
}

/** Log operations of one transaction: leases that it requires, revisions of the settings that it has read, and its changes of settings. */
export class LogOperations {
  readonly #holds: readonly LogOperation[]
  readonly #read = new Map<Key, Revision>()
  readonly #known = new Map<Key, Payload | undefined>()
  readonly #changed = new Map<Key, LogOperation>()
  /** Revisions that the caller expects, although the transaction has read another one. The log refuses them. */
  readonly #others: LogOperation[] = []

  constructor(holds: readonly LogOperation[] = []) {
    this.#holds = holds
  }

  /** Whether the transaction has read or changed the setting, and so knows its value. */
  knows(key: Key): boolean {
    return this.#known.has(key)
  }

  valueOf(key: Key): Payload | undefined {
    return this.#known.get(key)
  }

  /** Records a read setting. The transaction commits only if the setting still has this revision. */
  read(key: Key, { revision, value }: SettingRead): void {
    if (!this.#read.has(key)) this.#read.set(key, revision)
    if (!this.#known.has(key)) this.#known.set(key, value)
    this.#check()
  }

  /** Sets a value, or deletes it if `value` is undefined. `expected` is the revision that the setting must have before, if the caller gave one. */
  change(key: Key, value: Payload | undefined, expected?: Revision): void {
    this.#changed.set(key, value === undefined ? { kind: 'drop', place: key } : { kind: 'put', place: key, value })
    this.#known.set(key, value)
    if (expected !== undefined && this.#read.has(key))
      this.#others.push({ kind: 'expect', place: key, revision: expected })
    else if (expected !== undefined) this.#read.set(key, expected)
    this.#check()
  }

  get list(): readonly LogOperation[] {
    const expected = [...this.#read].map(([key, revision]): LogOperation => ({ kind: 'expect', place: key, revision }))
    return [...this.#holds, ...expected, ...this.#others, ...this.#changed.values()]
  }

  #check(): void {
    const { list } = this
    const bytes = list.reduce((sum, step) => sum + (step.kind === 'put' ? step.value.length + stepBytes : stepBytes), 0)
    if (bytes > maxStepsBytes) {
      throw new ProtocolError(
        'payload-too-large',
        `The settings of one transaction have at most ${maxStepsBytes} bytes in total (not configurable). Store the data elsewhere and put references to it in the settings.`,
        { limit: 'maxStepsBytes' },
      )
    }
    if (list.length <= maxSteps) return
    throw new ClientError(
      'too-many-calls',
      `A transaction has at most ${maxSteps} leases, setting reads and setting changes in total (not configurable). Put values that change together into one setting.`,
      'maxSteps',
    )
  }
}

/** Branches without that of the log, which is listed like a participant if there are log operations. */
export function withoutLog<T extends { readonly participant: string }>(branches: readonly T[]): readonly T[] {
  return branches.filter(({ participant }) => participant !== logParticipant)
}
