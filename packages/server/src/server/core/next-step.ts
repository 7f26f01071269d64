// What a server does next with its volume. DESIGN.md has the rules, whose numbers the comments name.
import { hasName } from '../../replica/replica-id.ts'
import type { Card } from './card.ts'

/** The members of a group, as its leader has just reported them. */
export interface Leadership {
  readonly group: string
  readonly voters: readonly string[]
  readonly learners: readonly string[]
  /** The members that the leader has not heard from for some time. */
  readonly silent: readonly string[]
}

export interface Facts {
  readonly me: Card
  /** The other processes that were heard in the last seconds. */
  readonly others: readonly Card[]
  /** Whether the secret is new enough to found a group. */
  readonly mayFound: boolean
  /** Whether every service with a prepared branch has had time to inquire. */
  readonly hasListened: boolean
  /** Whether every peer that is running has had time to connect. */
  readonly hasWaitedForPeers: boolean
  /** Whether a participant has shown that this store is an old copy. */
  readonly isOutdated: boolean
  readonly hasManifest: boolean
  /** The file system of the volume, if it is on the network or in memory. */
  readonly unfitFileSystem?: string | undefined
  /** Undefined if no leader has answered. */
  readonly leadership?: Leadership | undefined
  /** Whether no leader has answered for longer than elections take. */
  readonly isLeaderless: boolean
  /** Whether leaders have not listed this replica for longer than a deposed leader can answer. */
  readonly isUnlisted: boolean
}

/** Why a server cannot continue without an operator. */
export type Problem =
  | { readonly code: 'different-groups'; readonly groups: readonly string[] }
  | { readonly code: 'different-peers' | 'no-common-member'; readonly peer: string }
  /** `restored` says which of the two stores comes from the later restore, and `epoch` is that of this restore. */
  | {
      readonly code: 'restored-beside-old'
      readonly peer: string
      readonly restored: 'own' | 'peer'
      readonly epoch: number
    }
  | { readonly code: 'same-name' | 'old-secret' | 'outdated' | 'no-store' | 'no-manifest' }
  | { readonly code: 'unfit-volume'; readonly fileSystem: string }
  | { readonly code: 'earlier-group'; readonly group: string }
  | { readonly code: 'lost-majority'; readonly lost: readonly string[] }
  | { readonly code: 'different-voters'; readonly absent: readonly string[] }

/** What a server waits for. It needs no operator, unless a peer stays away. */
export type Awaited =
  | { readonly code: 'all-peers' | 'confirmation' | 'joining'; readonly peers: readonly string[] }
  | { readonly code: 'founder' | 'former-self'; readonly name: string }
  | { readonly code: 'leader' }

export type Step =
  /** `idle`: the replica runs and votes. */
  | { readonly kind: 'found' | 'join' | 'run' | 'idle' }
  | { readonly kind: 'remember'; readonly group: string }
  | { readonly kind: 'remove'; readonly replica: string }
  /** Once the replica has the log, it removes these members and becomes a voter. */
  | { readonly kind: 'promote'; readonly instead: readonly string[] }
  /**
   * `witness` has seen a later state of the store, or runs a copy of it. Without one, the replica is no longer a
   * member.
   */
  | { readonly kind: 'set-aside'; readonly witness?: string }
  | { readonly kind: 'wait'; readonly awaited: Awaited }
  /** A running replica is stopped, unless `keepsRunning`. */
  | { readonly kind: 'ask'; readonly problem: Problem; readonly keepsRunning?: true }

const wait = (awaited: Awaited): Step => ({ kind: 'wait', awaited })

const ask = (problem: Problem): Step => ({ kind: 'ask', problem })

export function nextStep(facts: Facts): Step {
  const { me, others, leadership } = facts
  const groups = [...new Set([me, ...others, leadership].flatMap((each) => each?.group ?? []))].toSorted()
  const problem: Problem | undefined =
    groups.length > 1
      ? { code: 'different-groups', groups }
      : others.some(({ name }) => name === me.name)
        ? { code: 'same-name' }
        : undefined
  // Rule 8 comes first. If a copy only waited for the other server of its name to stop, it would then run without a
  // witness.
  const witness = findWitness(facts)
  if (witness !== undefined) return { kind: 'set-aside', witness: witness.name }
  // A mistake on one other machine must not stop a group that works.
  if (problem !== undefined && !me.isRunning) return ask(problem)
  const [group] = groups
  if (group === undefined) return founding(facts)
  if (me.group === undefined) return { kind: 'remember', group }
  if (me.replica === undefined) return joining(facts)
  if (!facts.hasManifest && !me.isRunning) return ask({ code: 'no-manifest' })
  const ofGroup = { ...facts, others: others.filter((other) => other.group === undefined || other.group === me.group) }
  const stop = checkStore(ofGroup, me.replica)
  if (stop !== undefined) return stop
  if (problem !== undefined) return { kind: 'ask', problem, keepsRunning: true }
  return me.isRunning ? tending(facts, me.replica) : starting(facts)
}

/** The peers that were not heard. */
function missingPeers({ me, others }: Facts): readonly string[] {
  return me.peers.filter((name) => name !== me.name && !others.some((other) => other.name === name))
}

function disagreeingPeer({ me, others }: Facts): string | undefined {
  return others.find(({ peers }) => peers.join() !== me.peers.join())?.name
}

/** No volume that was heard knows of a group (rules 1 to 4). */
function founding(facts: Facts): Step {
  const { me, others, mayFound, hasListened } = facts
  const wanted = [me, ...others].find((card) => card.wanted !== undefined)?.wanted
  const missing = missingPeers(facts)
  const peer = disagreeingPeer(facts)
  if (peer !== undefined) return ask({ code: 'different-peers', peer })
  if (missing.length > 0) return wait({ code: 'all-peers', peers: missing })
  if (wanted !== undefined) return ask({ code: 'earlier-group', group: wanted })
  if (!mayFound) return ask({ code: 'old-secret' })
  const [founder = me.name] = me.peers
  if (founder === me.name && hasListened) return refuseUnfitVolume(facts) ?? { kind: 'found' }
  return wait({ code: 'founder', name: founder })
}

/** Keeps a new volume out of a group if it could lose decisions. A volume that has had a store is never refused. */
function refuseUnfitVolume({ unfitFileSystem: fileSystem, hasManifest }: Facts): Step | undefined {
  return fileSystem === undefined || hasManifest ? undefined : ask({ code: 'unfit-volume', fileSystem })
}

/** The volume knows its group, and has no store (rule 5). */
function joining(facts: Facts): Step {
  const { me, leadership, isLeaderless } = facts
  const peer = disagreeingPeer(facts)
  if (peer !== undefined) return ask({ code: 'different-peers', peer })
  if (leadership === undefined) {
    const missing = missingPeers(facts)
    if (missing.length > 0) return wait({ code: 'all-peers', peers: missing })
    return isLeaderless && !mayGetLeader(facts) ? ask({ code: 'no-store' }) : wait({ code: 'leader' })
  }
  const former = formerSelves(me, [...leadership.voters, ...leadership.learners])
  const alive = former.find((id) => !leadership.silent.includes(id))
  if (alive !== undefined) return wait({ code: 'former-self', name: alive })
  // A crash has interrupted an earlier attempt to join.
  const learner = former.find((id) => leadership.learners.includes(id))
  return learner === undefined ? (refuseUnfitVolume(facts) ?? { kind: 'join' }) : { kind: 'remove', replica: learner }
}

/**
 * Whether the stores that were heard can elect a leader, however long that takes. A peer that knows of no group yet may
 * be founding it.
 */
function mayGetLeader({ others }: Facts): boolean {
  const isHeard = (id: string): boolean => others.some(({ replica }) => replica === id)
  const hasMajority = (card: Card): boolean =>
    knowsItself(card) && card.voters.filter(isHeard).length > card.voters.length / 2
  return others.some((card) => card.group === undefined || hasMajority(card))
}

/** The other members with the name of this server. It never removes any others (rule 7). */
function formerSelves({ name, replica }: Card, members: readonly string[]): readonly string[] {
  return members.filter((id) => id !== replica && hasName(id, name))
}

/**
 * A server that shows this store to be a copy. Two copies that have started at the same moment may have equal counts.
 */
function findWitness({ me, others }: Facts): Card | undefined {
  const { replica } = me
  if (replica === undefined) return undefined
  const ofGroup = others.filter(({ group }) => group === me.group)
  return (
    ofGroup.find(({ counts }) => (counts[replica] ?? 0) > (me.counts[replica] ?? 0)) ??
    ofGroup.find((other) => other.replica === replica && other.isRunning && me.isRunning)
  )
}

/** Returns the step that keeps a store from running, if it must not run. */
function checkStore({ me, others, leadership, isOutdated }: Facts, replica: string): Step | undefined {
  if (isOutdated) return ask({ code: 'outdated' })
  const [conflict] = others
    .filter((other) => other.isRunning || !me.isRunning)
    .flatMap((other) => findRestoreBetween(me, other) ?? [])
  if (conflict !== undefined) return ask(conflict)
  if (leadership !== undefined || !knowsItself(me)) return undefined
  // The replica stops, so that an operator can restore the group from its store.
  const lost = me.voters.filter((id) => id !== replica && isLost(id, others))
  return lost.length > 0 && lost.length >= me.voters.length / 2 ? ask({ code: 'lost-majority', lost }) : undefined
}

/** Returns a problem unless two stores of one group certainly have the same log (rule 9). */
function findRestoreBetween(me: Card, other: Card): Problem | undefined {
  if (!knowsItself(me) || !knowsItself(other)) return undefined
  // A restore keeps none of the members, and no id is used twice.
  if (membersOf(me).some((id) => membersOf(other).includes(id))) return undefined
  const own = me.restoreEpoch
  const theirs = other.restoreEpoch
  if (own === 0 && theirs === 0) return undefined
  // Two restores in the same second have the same epoch.
  if (own === undefined || theirs === undefined || own === theirs) return { code: 'no-common-member', peer: other.name }
  const restored = own > theirs ? 'own' : 'peer'
  return { code: 'restored-beside-old', peer: other.name, restored, epoch: Math.max(own, theirs) }
}

/** Whether the server of a voter is heard, and has neither that store nor another one that votes. */
function isLost(voter: string, others: readonly Card[]): boolean {
  const servers = others.filter(({ name }) => hasName(voter, name))
  return (
    servers.length > 0 && servers.every(({ replica = '', voters }) => replica !== voter && !voters.includes(replica))
  )
}

/**
 * Whether a replica finds itself among the members in its own store. A new replica does not at first, because it
 * replays earlier memberships until it reaches the log entry that has added it.
 */
function knowsItself(card: Card): boolean {
  return lists(card, card)
}

function lists(card: Card, { replica = '' }: Card): boolean {
  return membersOf(card).includes(replica)
}

function membersOf({ voters, learners }: Card): readonly string[] {
  return [...voters, ...learners]
}

/**
 * Decides whether the replica may start on its existing store. It first waits for enough peers, because they can reveal
 * that the store is a copy (rules 4 and 8).
 */
function starting(facts: Facts): Step {
  const { me, others, hasWaitedForPeers } = facts
  const heard = (has: (card: Card) => boolean): readonly string[] =>
    me.peers.filter((name) => [me, ...others].some((card) => card.name === name && has(card)))
  const knowing = heard(({ group }) => group === me.group)
  // A store from the other side of a restore confirms nothing.
  const withStores = heard((card) => card === me || lists(me, card) || lists(card, me))
  const isConfirmed =
    knowing.length === me.peers.length || (hasWaitedForPeers && withStores.length > me.peers.length / 2)
  return isConfirmed
    ? { kind: 'run' }
    : wait({ code: 'confirmation', peers: me.peers.filter((name) => !knowing.includes(name)) })
}

/**
 * The replica is running, and no leader answers. If a peer votes under another id than this store expects, the cards do
 * not show which of the two is behind. An election succeeds if it is this store, so the replica keeps running.
 */
function awaitingLeader({ me, others, isLeaderless }: Facts): Step {
  const isAbsent = (id: string): boolean =>
    others.some(({ name }) => hasName(id, name)) && others.every(({ replica }) => replica !== id)
  const absent = me.voters.filter(isAbsent)
  return isLeaderless && knowsItself(me) && absent.length >= me.voters.length / 2
    ? { kind: 'ask', problem: { code: 'different-voters', absent }, keepsRunning: true }
    : wait({ code: 'leader' })
}

/** The replica is running. It becomes a voter when all peers can (rule 6). */
function tending(facts: Facts, replica: string): Step {
  const { me, others, leadership, isUnlisted } = facts
  if (leadership === undefined) return awaitingLeader(facts)
  const { voters, learners, silent } = leadership
  if (voters.includes(replica)) return { kind: 'idle' }
  if (!learners.includes(replica)) return isUnlisted ? { kind: 'set-aside' } : wait({ code: 'leader' })
  const hasJoined = (name: string): boolean =>
    voters.some((id) => hasName(id, name)) ||
    [me, ...others].some((card) => card.name === name && card.isRunning && learners.includes(card.replica ?? ''))
  const absent = me.peers.filter((name) => !hasJoined(name))
  if (absent.length > 0) return wait({ code: 'joining', peers: absent })
  // A request to join that timed out may have left a learner.
  const instead = formerSelves(me, [...voters, ...learners])
  const alive = instead.find((id) => !silent.includes(id))
  return alive === undefined ? { kind: 'promote', instead } : wait({ code: 'former-self', name: alive })
}
