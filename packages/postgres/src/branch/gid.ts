import type { BranchKey } from '@verdict/participant'
import { type Digest, isDigest, isToken, type ParticipantName, type Token, type TransactionId } from '@verdict/protocol'
import { isId } from '@verdict/sql'
import { isServerTimeline, type ServerTimeline } from '../server/timeline.ts'

/**
 * The name of a prepared transaction (rule R14): `verdict_<participant>_<id>_<digest>_<token>_<history>`. An id
 * consists of five parts, also joined by `_`. The row of a prepared branch is invisible, so the name has to carry all
 * that an instance needs to vote for the branch, inquire about it, and end it.
 */
export type Gid = string & { readonly __brand: 'Gid' }

/** The content of such a name. */
export interface PreparedBranch extends BranchKey {
  readonly history: ServerTimeline
}

const application = 'verdict' // names of other users of prepared transactions do not begin like this
const maxGidLength = 199 // PostgreSQL refuses 200 bytes with 22023
const gidPattern = /^[a-z0-9_-]+$/

/**
 * Makes the name of a branch. Its alphabet is safe inside SQL quotes, since `PREPARE TRANSACTION` takes no parameters.
 */
export function makeGid(participant: ParticipantName, { id, digest, token, history }: PreparedBranch): Gid {
  const gid = `${gidPrefix(participant)}${id}_${digest}_${token}_${history}`
  if (!gidPattern.test(gid) || gid.length > maxGidLength) {
    throw new Error(`broken invariant: ${JSON.stringify(gid)} cannot name a prepared transaction`)
  }
  return gid as Gid
}

/** The common prefix of a participant's names. No other prepared transaction begins with it. */
export function gidPrefix(participant: ParticipantName): string {
  return `${application}_${participant}_`
}

/** Reads a name. Undefined if it is not one of this participant. */
export function readGid(gid: string, participant: ParticipantName): PreparedBranch | undefined {
  const prefix = gidPrefix(participant)
  if (!gid.startsWith(prefix)) return undefined
  const parts = gid.slice(prefix.length).split('_')
  const [digest = '', token = '', history = ''] = parts.slice(idParts)
  if (parts.length !== idParts + 3 || !isDigest(digest) || !isToken(token) || !isServerTimeline(history))
    return undefined
  const id = parts.slice(0, idParts).join('_')
  if (!isId(id)) return undefined
  return { id, digest: digest as Digest, token: token as Token, history }
}

/** The transaction of a prepared branch of any participant. */
export function transactionOf(gid: string): TransactionId | undefined {
  const [, participant = ''] = gid.split('_')
  return readGid(gid, participant as ParticipantName)?.id
}

const idParts = 5 // group, incarnation, epoch, owner, random part
