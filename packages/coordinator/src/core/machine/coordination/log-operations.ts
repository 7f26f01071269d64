import {
  type Key,
  type LogOperation,
  type OwnerName,
  type Payload,
  parseKey,
  type Reason,
  type Revision,
  reasonCodes,
} from '@verdict/protocol'
import type { ReadableSpace } from '../stored-value.ts'
import { claimOf, holdersOf, sessionOf } from './claims.ts'
import { type Change, maxSettings, maxSettingsBytes, settingAt, totalsWith } from './settings.ts'

/**
 * Why a transaction of this owner cannot commit: its first log operation whose condition is false (rule R20). Undefined
 * when all are true.
 */
export function failedCondition(
  space: ReadableSpace,
  logOperations: readonly LogOperation[],
  owner: OwnerName,
): Reason | undefined {
  for (const operation of logOperations) {
    if (operation.kind !== 'hold') continue
    const holder = holderOf(space, operation)
    if (holder === undefined) return leaseLost(operation.place)
    if (holder !== owner) return leaseOfAnother(operation.place, holder)
  }
  return invalidChange(space, logOperations)
}

/** Why settings cannot be changed: they have other revisions than expected, or there are too many. */
export function invalidChange(space: ReadableSpace, logOperations: readonly LogOperation[]): Reason | undefined {
  for (const operation of logOperations) {
    if (operation.kind === 'expect' && (settingAt(space, operation.place)?.revision ?? 0) !== operation.revision)
      return settingChanged(operation.place)
  }
  const { settings, bytes } = totalsWith(space, changesOf(logOperations))
  return settings > maxSettings || bytes > maxSettingsBytes ? tooMuch : undefined
}

/** The owner of the claim, if it holds the key. */
function holderOf(
  space: ReadableSpace,
  { place: key, token }: Extract<LogOperation, { kind: 'hold' }>,
): OwnerName | undefined {
  const claim = claimOf(space, key, token)
  const isHeld = holdersOf(space, key).some((holder) => holder.token === token)
  return claim !== undefined && isHeld ? sessionOf(space, claim.session)?.owner : undefined
}

/** The log operations of a single change of a setting. */
export function operationsOfChange({
  place: key,
  value,
  expect,
}: {
  readonly place: Key
  readonly value?: Payload
  readonly expect?: Revision
}): readonly LogOperation[] {
  const changed: LogOperation = value === undefined ? { kind: 'drop', place: key } : { kind: 'put', place: key, value }
  return expect === undefined ? [changed] : [{ kind: 'expect', place: key, revision: expect }, changed]
}

/** The changes in log operations, the last one of each key. */
export function changesOf(logOperations: readonly LogOperation[]): readonly Change[] {
  const changes = new Map<Key, Change>()
  for (const operation of logOperations) {
    if (operation.kind === 'put') changes.set(operation.place, { key: operation.place, value: operation.value })
    if (operation.kind === 'drop') changes.set(operation.place, { key: operation.place, value: undefined })
  }
  return [...changes.values()]
}

/** The keys whose next holder has to see what is committed under them (rule R21). */
export function leasesOf(logOperations: readonly LogOperation[]): readonly Key[] {
  return [...new Set(logOperations.flatMap((operation) => (operation.kind === 'hold' ? [operation.place] : [])))]
}

function leaseLost(key: Key): Reason {
  const { kind, name } = parseKey(key)
  const message = `The ${kind} ${name} was not held any more when the transaction was to be committed: the group had heard nothing of its holder for too long, or somebody ended its claim. Claim it again, and look at what the next holder has done.`
  return { code: reasonCodes.leaseLost, message, retryable: false }
}

function leaseOfAnother(key: Key, holder: OwnerName): Reason {
  const { kind, name } = parseKey(key)
  const message = `The ${kind} ${name} is held by ${holder}, and only transactions of ${holder} can stand under it: begin this one with a client of that owner.`
  return { code: reasonCodes.leaseLost, message, retryable: false }
}

function settingChanged(key: Key): Reason {
  const { name } = parseKey(key)
  const message = `The setting ${name} was changed after it was read, or is not as it was expected to be. Read it again.`
  return { code: reasonCodes.settingChanged, message, retryable: true }
}

const tooMuch: Reason = {
  code: reasonCodes.overloaded,
  message: `A group has at most ${maxSettings} settings, and ${maxSettingsBytes} bytes in them (fixed). Keep data in a database, and here what says where it is.`,
  retryable: false,
}
