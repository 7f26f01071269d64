import type { DecidedBranch, Decision, Digest, InstanceId, ParticipantName, Token } from '@verdict/protocol'

/**
 * A commit that its owner requested, without its id, as commands and records have it from format 5 on. It is an array,
 * which takes half the bytes of a map. Fields without a position are kept in a map at the end, so nothing is lost.
 */
export type ShortCommit = readonly [
  digest: Digest,
  decidedAtMs: number,
  branches: readonly ShortBranch[],
  others?: Partial<Decision>,
]

/** A branch that is prepared. Any other branch keeps its map. */
type ShortBranch = readonly [ParticipantName, InstanceId, Token] | DecidedBranch

const requiredFields = ['id', 'outcome', 'actor', 'digest', 'decidedAtMs', 'branches']

const byOwner = { kind: 'owner' } as const

/** Whether a decision has a short form. Nearly all do. */
export function hasShortForm({ outcome, actor }: Decision): boolean {
  return outcome === 'committed' && actor.kind === 'owner'
}

/** Returns the short form of a decision that has one. */
export function shorten(decision: Decision): ShortCommit {
  const { digest, decidedAtMs } = decision
  const short = decision.branches.map(shortenBranch)
  if (Object.keys(decision).length === requiredFields.length) return [digest, decidedAtMs, short]
  const others = Object.entries(decision).filter(([field]) => !requiredFields.includes(field))
  return [digest, decidedAtMs, short, Object.fromEntries(others)]
}

function shortenBranch(branch: DecidedBranch): ShortBranch {
  const { participant, vote, instance, token } = branch
  const isUsual = vote === 'prepared' && instance !== undefined && token !== undefined
  return isUsual && Object.keys(branch).length === 4 ? [participant, instance, token] : branch
}

/** Reverses `shorten`. */
export function expand(id: Decision['id'], [digest, decidedAtMs, short, others]: ShortCommit): Decision {
  const branches = short.map(expandBranch)
  return Object.assign({ id, outcome: 'committed', digest, branches, actor: byOwner, decidedAtMs } as const, others)
}

function expandBranch(branch: ShortBranch): DecidedBranch {
  if ('participant' in branch) return branch
  return { participant: branch[0], vote: 'prepared', instance: branch[1], token: branch[2] }
}

/** Whether the MessagePack at this position is a short form, which is a small array. All other forms are maps. */
export function isShortAt(bytes: Uint8Array, at: number): boolean {
  return (bytes[at] ?? 0) >> 4 === 0x9
}
