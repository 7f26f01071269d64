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

/**
 * The most leases, setting reads and setting changes in one transaction. They are sent as the operations of one branch.
 */
export const maxSteps = 64

/** The size of a log operation without its value, which is enough for the longest name and a number. */
const operationOverheadBytes = 160

/** A setting as a transaction has read it. Its revision is 0 if it had no value. */
export interface SettingRead {
  readonly revision: Revision
  readonly value: Payload | undefined
}

/**
 * Collects what the log must check and apply when a transaction commits: the required leases, the revisions of the
 * settings that were read, and the changes to settings.
 */
export class LogOperations {
  readonly #holds: readonly LogOperation[]
  readonly #revisions = new Map<Key, Revision>()
  readonly #values = new Map<Key, Payload | undefined>()
  readonly #changed = new Map<Key, LogOperation>()
  /**
   * Expected revisions for settings that already have one. The log checks both, and refuses the commit if they differ.
   */
  readonly #extraExpectations: LogOperation[] = []

  constructor(holds: readonly LogOperation[] = []) {
    this.#holds = holds
  }

  /** Whether the transaction has read or changed the setting, and so knows its value. */
  knows(key: Key): boolean {
    return this.#values.has(key)
  }

  valueOf(key: Key): Payload | undefined {
    return this.#values.get(key)
  }

  /** Records a read setting. The transaction commits only if the setting still has this revision. */
  read(key: Key, { revision, value }: SettingRead): void {
    if (!this.#revisions.has(key)) this.#revisions.set(key, revision)
    if (!this.#values.has(key)) this.#values.set(key, value)
    this.#checkLimits()
  }

  /**
   * Sets a value, or deletes it if `value` is undefined. `expected` is the revision that the setting must have before,
   * if the caller gave one.
   */
  change(key: Key, value: Payload | undefined, expected?: Revision): void {
    this.#changed.set(key, value === undefined ? { kind: 'drop', place: key } : { kind: 'put', place: key, value })
    this.#values.set(key, value)
    if (expected !== undefined && this.#revisions.has(key))
      this.#extraExpectations.push({ kind: 'expect', place: key, revision: expected })
    else if (expected !== undefined) this.#revisions.set(key, expected)
    this.#checkLimits()
  }

  get list(): readonly LogOperation[] {
    const expected = [...this.#revisions].map(
      ([key, revision]): LogOperation => ({ kind: 'expect', place: key, revision }),
    )
    return [...this.#holds, ...expected, ...this.#extraExpectations, ...this.#changed.values()]
  }

  #checkLimits(): void {
    const { list } = this
    const bytes = list.reduce(
      (sum, step) => sum + (step.kind === 'put' ? step.value.length + operationOverheadBytes : operationOverheadBytes),
      0,
    )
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

/** Removes the log's branch, which is listed like a participant when the transaction has log operations. */
export function withoutLog<T extends { readonly participant: string }>(branches: readonly T[]): readonly T[] {
  return branches.filter(({ participant }) => participant !== logParticipant)
}
