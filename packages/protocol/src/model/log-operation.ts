import {
  type BranchList,
  type CalledBranch,
  type ListedBranch,
  type OneShotBranch,
  type Operation,
  operationsHash,
} from './branch-list.ts'
import { type Key, keySchema, type Revision } from './key.ts'
import { maxSettingBytes } from './limits.ts'
import { type InstanceId, type ParticipantName, participantName, type Token } from './names.ts'
import { decodePayload, encodePayload, type Payload } from './payload.ts'
import { ProtocolError } from './protocol-error.ts'

/**
 * An operation of the log in the entry that commits a transaction: it compares leases and settings, and changes
 * settings (rule R20).
 */
export type LogOperation =
  /**
   * Requires that the claim with this token holds the key, and that its session belongs to the owner of the
   * transaction.
   */
  | { readonly kind: 'hold'; readonly place: Key; readonly token: Revision }
  /** Requires that the setting has this revision; 0 for a setting without a value. */
  | { readonly kind: 'expect'; readonly place: Key; readonly revision: Revision }
  | { readonly kind: 'put'; readonly place: Key; readonly value: Payload }
  | { readonly kind: 'drop'; readonly place: Key }

/**
 * The participant of the log's branch in a branch list. Through it the digest binds the log operations, so that a
 * leader that lacks them cannot commit. No service can have this name, and no vote is requested from it.
 */
export const logParticipant: ParticipantName = participantName('verdict--log')

/** Log operations as they are sent: as the operations of a branch, whose hash the list binds. */
export function encodeLogOperations(logOperations: readonly LogOperation[]): readonly Operation[] {
  return logOperations.map((logOperation) => ({
    name: logOperation.kind,
    args: encodePayload([logOperation.place, operandOf(logOperation)], 'A step'),
  }))
}

function operandOf(logOperation: LogOperation): number | Uint8Array | null {
  switch (logOperation.kind) {
    case 'hold':
      return logOperation.token
    case 'expect':
      return logOperation.revision
    case 'put':
      return logOperation.value
    case 'drop':
      return null
  }
}

/** @throws ProtocolError `bad-list` for anything that is no log operation */
export function decodeLogOperations(operations: readonly Operation[]): readonly LogOperation[] {
  return operations.map(({ name, args }) => {
    const read: unknown = decodePayload(args, 'A step')
    const [encodedKey, operand]: readonly unknown[] = Array.isArray(read) ? read : []
    const checked = keySchema.safeParse(encodedKey)
    const logOperation = checked.success ? logOperationOf(name, checked.data, operand) : undefined
    if (logOperation === undefined)
      throw new ProtocolError('bad-list', `${JSON.stringify(name)} is no step that the log takes.`)
    return logOperation
  })
}

function logOperationOf(kind: string, key: Key, operand: unknown): LogOperation | undefined {
  const isSetting = key.startsWith('setting/')
  const isRevision = typeof operand === 'number' && Number.isSafeInteger(operand) && operand >= 0
  if (kind === 'hold' && !isSetting && isRevision) return { kind, place: key, token: operand as Revision }
  if (!isSetting) return undefined
  if (kind === 'expect' && isRevision) return { kind, place: key, revision: operand as Revision }
  if (kind === 'drop' && operand === null) return { kind, place: key }
  const isValue = operand instanceof Uint8Array && operand.length > 0 && operand.length <= maxSettingBytes
  return kind === 'put' && isValue ? { kind, place: key, value: new Uint8Array(operand) as Payload } : undefined
}

/** The branch that binds log operations, of the same kind as the others of its list. */
export function logBranch(kind: ListedBranch['kind'], logOperations: readonly Operation[]): ListedBranch {
  const operations = operationsHash(logOperations)
  if (kind === 'oneShot') return { kind, participant: logParticipant, operations }
  // Instance and token together have as many characters as the hash.
  const instance = operations.slice(0, tokenLength)
  const token = operations.slice(-tokenLength)
  return {
    kind,
    participant: logParticipant,
    instance: instance as InstanceId,
    token: token as Token,
    calls: logOperations.length,
  }
}

const tokenLength = 20

/** Whether a branch is the log's. */
export function isLogBranch({ participant }: { readonly participant: ParticipantName }): boolean {
  return participant === logParticipant
}

/** Whether a list binds these log operations. */
export function bindsLogOperations(list: BranchList, logOperations: readonly Operation[]): boolean {
  const listed = list.find(isLogBranch)
  if (listed === undefined) return false
  const bound = logBranch(listed.kind, logOperations)
  return listed.kind === 'oneShot'
    ? listed.operations === (bound as OneShotBranch).operations
    : listed.instance === (bound as CalledBranch).instance && listed.token === (bound as CalledBranch).token
}
