import type { z } from 'zod'
import { isBase32, toBase32 } from './base32.ts'
import { kindOf, withoutLogin } from './describe-value.ts'
import { maxGroupNameLength, maxOwnerNameLength, maxParticipantNameLength } from './limits.ts'
import { ProtocolError } from './protocol-error.ts'
import { matching, parsed } from './schema.ts'

/** A service that owns one durable resource. `[a-z0-9-]`, at most 30 characters. */
export type ParticipantName = string & { readonly __brand: 'ParticipantName' }

/** The name of the service that begins a transaction. `[a-z0-9-]`, at most 24 characters. */
export type OwnerName = string & { readonly __brand: 'OwnerName' }

/** A coordinator group's name. `[a-z0-9-]`, at most 14 characters. */
export type GroupName = string & { readonly __brand: 'GroupName' }

/**
 * Distinguishes a coordinator group from earlier ones of its name. `verdict group init` makes it: 64 random bits in
 * base32.
 */
export type Incarnation = string & { readonly __brand: 'Incarnation' }

/** A group's name and incarnation: `<name>_<incarnation>`, one subject token. */
export type GroupId = string & { readonly __brand: 'GroupId' }

/** Identifies one process of a participant: 96 random bits in base32, generated at startup. */
export type InstanceId = string & { readonly __brand: 'InstanceId' }

/** One running client or tool, in the subject of its inbox: 96 random bits in base32. */
export type InboxToken = string & { readonly __brand: 'InboxToken' }

/** Identifies one opening of a branch (rule R5): 96 random bits in base32. */
export type Token = string & { readonly __brand: 'Token' }

/** Identifies one attempt of a client, in the first call of a branch (rule R5): 96 random bits in base32. */
export type Nonce = string & { readonly __brand: 'Nonce' }

const tokenBits = 96

export const incarnationBits = 64

const namePattern = /^[a-z0-9-]+$/

/**
 * Names that no operation can have, since `await` and `JSON.stringify` read them from every object, also from what
 * `tx.on` returns.
 */
export const reservedOperations: ReadonlySet<string> = new Set(['then', 'toJSON'])

function parseName(kind: string, text: unknown, maxLength: number): string {
  if (text === undefined) throw new ProtocolError('bad-name', `The name of ${kind} is missing: expected a string.`)
  if (typeof text !== 'string')
    throw new ProtocolError('bad-name', `The name of ${kind} is ${kindOf(text)}: expected a string.`)
  if (text.length > 0 && text.length <= maxLength && namePattern.test(text)) return text
  throw new ProtocolError(
    'bad-name',
    `${JSON.stringify(withoutLogin(text))} cannot be the name of ${kind}: a name has 1 to ${maxLength} characters from a-z, 0-9 and "-". Choose another name.`,
  )
}

/** @throws ProtocolError `bad-name` */
export function participantName(text: string): ParticipantName {
  return parseName('a participant', text, maxParticipantNameLength) as ParticipantName
}

/** @throws ProtocolError `bad-name` */
export function ownerName(text: string): OwnerName {
  return parseName('an owner or service', text, maxOwnerNameLength) as OwnerName
}

/** @throws ProtocolError `bad-name` */
export function groupName(text: string): GroupName {
  return parseName('a coordinator group', text, maxGroupNameLength) as GroupName
}

/** Makes a fresh incarnation from random bytes (8 of them). */
export function makeIncarnation(bytes: Uint8Array): Incarnation {
  return toBase32(bytes.subarray(0, incarnationBits / 8)) as Incarnation
}

/** Makes an instance id, inbox token, branch token or nonce from random bytes (12 of them). */
export function makeToken<T extends InstanceId | InboxToken | Token | Nonce>(bytes: Uint8Array): T {
  return toBase32(bytes.subarray(0, tokenBits / 8)) as T
}

export function isToken(text: string): boolean {
  return isBase32(text, tokenBits)
}

export function groupId(name: GroupName, incarnation: Incarnation): GroupId {
  return `${name}_${incarnation}` as GroupId
}

/** @throws ProtocolError `bad-name` */
export function parseGroupId(text: string): { readonly name: GroupName; readonly incarnation: Incarnation } {
  const [name, incarnation, ...rest] = text.split('_')
  if (name === undefined || incarnation === undefined || rest.length > 0 || !isBase32(incarnation, incarnationBits)) {
    throw new ProtocolError(
      'bad-name',
      `${JSON.stringify(text)} is not a group with its incarnation: expected <name>_<13 characters>.`,
    )
  }
  return { name: groupName(name), incarnation: incarnation as Incarnation }
}

/** @throws ProtocolError `bad-name` */
function groupIdOf(text: string): GroupId {
  parseGroupId(text)
  return text as GroupId
}

const randomText = '20 characters from a-z and 2-7'

function nameOf(maxLength: number): string {
  return `a name of 1 to ${maxLength} characters from a-z, 0-9 and "-"`
}

export const group: z.ZodType<GroupId> = parsed(groupIdOf, 'the name of a group with its incarnation')

export const participant: z.ZodType<ParticipantName> = parsed(participantName, nameOf(maxParticipantNameLength))

export const instance: z.ZodType<InstanceId> = matching(isToken, `an instance: ${randomText}`)

export const token: z.ZodType<Token> = matching(isToken, `a token: ${randomText}`)

export const nonce: z.ZodType<Nonce> = matching(isToken, `a nonce: ${randomText}`)

export const replica: z.ZodType<string> = matching(
  (text) => /^[a-z0-9-]{1,32}$/.test(text),
  'the id of a replica: 1 to 32 characters from a-z, 0-9 and "-"',
)

export const owner: z.ZodType<OwnerName> = parsed(ownerName, nameOf(maxOwnerNameLength))

/** The start of the incarnation of every group that `startInProcess` creates. */
export const testGroupPrefix = 'test'

/** Whether a group has the name of the running one, but another id. Only one of them may exist, so it is gone. */
export function isEarlierIncarnation(other: GroupId, running: GroupId): boolean {
  return other !== running && parseGroupId(other).name === parseGroupId(running).name
}
