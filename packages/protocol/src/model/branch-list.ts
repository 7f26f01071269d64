import { hash } from 'node:crypto'
import { z } from 'zod'
import { isBase32, toBase32 } from './base32.ts'
import { messageOf } from './describe-error.ts'
import type { TransactionId } from './id.ts'
import { maxBranches, maxCallsPerBranch, maxOperationsPerBranch } from './limits.ts'
import { type InstanceId, instance, type ParticipantName, participant, type Token, token } from './names.ts'
import { type Payload, payload } from './payload.ts'
import { ProtocolError } from './protocol-error.ts'
import { label, listOf, matching, objectOf, wholeNumber } from './schema.ts'

export type ListedBranch = CalledBranch | OneShotBranch

/**
 * The list of a transaction without calls. Its group commits it under a kept id, so that a repeated run finds
 * the outcome (rule R17). Under any other id it is not recorded.
 */
export const noBranches = [] as readonly ListedBranch[] as BranchList

const digestBits = 128

/**
 * Sorts and checks a transaction's branches.
 * @throws ProtocolError `bad-list` when there is none or too many, one twice, or both kinds.
 */
export function sealList(branches: readonly ListedBranch[]): BranchList {
  const sorted = branches.toSorted((a, b) =>
    a.participant < b.participant ? -1 : a.participant > b.participant ? 1 : 0,
  )
  checkList(sorted)
  return sorted as readonly ListedBranch[] as BranchList
}

/** Checks a received branch list. @throws ProtocolError `bad-list` */
export function checkList(branches: readonly ListedBranch[]): BranchList {
  const bad = (found: string): ProtocolError =>
    new ProtocolError('bad-list', `The list of branches is not a sealed one: ${found}.`)
  if (branches.length === 0) throw bad('it is empty')
  if (branches.length > maxBranches) throw bad(`it has ${branches.length} branches, at most ${maxBranches} are allowed`)
  branches.forEach((branch, position) => {
    const before = branches[position - 1]
    if (before === undefined) return
    if (before.kind !== branch.kind) throw bad('one-shot and called branches do not mix')
    if (before.participant === branch.participant) throw bad(`${branch.participant} is in it twice`)
    if (before.participant > branch.participant) throw bad('it is not sorted by participant')
  })
  return branches as BranchList
}

/** The digest that binds a transaction to its list. An operator's abort has the digest of the empty list. */
export function digestOf(id: TransactionId, list: BranchList | readonly []): Digest {
  let text: string = id
  for (const branch of list) {
    text +=
      branch.kind === 'called'
        ? `\n${branch.participant} called ${branch.instance} ${branch.token} ${branch.calls}`
        : `\n${branch.participant} one-shot ${branch.operations}`
  }
  return shortHash(text) as Digest
}

/** The hash that binds a one-shot branch to its operations. */
export function operationsHash(operations: readonly Operation[]): OperationsHash {
  const parts: Uint8Array[] = []
  for (const { name, args } of operations) parts.push(Buffer.from(`${name.length} ${name} ${args.length} `), args)
  return shortHash(Buffer.concat(parts)) as OperationsHash
}

function shortHash(data: string | Uint8Array): string {
  // As a text, since allocating a separate Buffer costs more than the hash.
  return toBase32(Buffer.from(hash('sha256', data, 'binary').slice(0, digestBits / 8), 'binary'))
}

export function isDigest(text: string): boolean {
  return isBase32(text, digestBits)
}

export function branchOf(list: BranchList, participant: ParticipantName): ListedBranch | undefined {
  return list.find((branch) => branch.participant === participant)
}

const digestText = '26 characters from a-z and 2-7'

/** Hash of id and list: 128 bits in base32. Every message about a sealed list carries it. */
export type Digest = string & { readonly __brand: 'Digest' }

export const digest: z.ZodType<Digest> = matching(isDigest, `a digest: ${digestText}`)

/** One operation of a one-shot transaction. */
export interface Operation {
  readonly name: string
  readonly args: Payload
}

export const operation: z.ZodType<Operation> = objectOf<Operation>()({ name: label(), args: payload })

/** The operations of one branch of a one-shot. */
export const branchOperations: z.ZodType<Operation[]> = listOf(operation, 1, maxOperationsPerBranch)

/** A branch that calls have opened: its opening (token) at one instance, and how many calls it has executed. */
export interface CalledBranch {
  readonly kind: 'called'
  readonly participant: ParticipantName
  readonly instance: InstanceId
  /** The token that identifies this opening of the branch. */
  readonly token: Token
  /** How many calls it has executed. */
  readonly calls: number
}

/** A branch of a one-shot transaction. The participant opens it when the prepare arrives. */
export interface OneShotBranch {
  readonly kind: 'oneShot'
  readonly participant: ParticipantName
  /** Hash of its operations, so that the digest binds them. */
  readonly operations: OperationsHash
}

export type OperationsHash = string & { readonly __brand: 'OperationsHash' }

const listedBranch = z.discriminatedUnion('kind', [
  objectOf<CalledBranch>()({
    kind: z.literal('called'),
    participant,
    instance,
    token,
    calls: wholeNumber(1, maxCallsPerBranch),
  }),
  objectOf<OneShotBranch>()({
    kind: z.literal('oneShot'),
    participant,
    operations: matching<OperationsHash>(isDigest, `a hash of operations: ${digestText}`),
  }),
])

function sealedList(min: 0 | 1): z.ZodType<BranchList> {
  return listOf(listedBranch, min, maxBranches).transform((branches, context) => {
    try {
      return branches.length < 1 ? noBranches : checkList(branches)
    } catch (error) {
      context.addIssue({ code: 'custom', message: messageOf(error) })
      return z.NEVER
    }
  })
}

/** All branches of a transaction, sealed: sorted by participant, each participant once, all of one kind (rule R4). */
export type BranchList = readonly ListedBranch[] & { readonly __brand: 'BranchList' }

export const list: z.ZodType<BranchList> = sealedList(1)

export const listOrNone: z.ZodType<BranchList> = sealedList(0)
