// Chooses the connection of a process, so that it stays at the NATS server of the leader. DESIGN.md explains why.
//
// Time is counted in ticks of `beaconMs`. The event loop reads the sockets between two ticks, so a process that was
// blocked sees no silence.
import { type Beacon, hasBeacons } from './beacon.ts'

/** A connection that has had no beacon for this long does not lead to the leader. */
export const silentTicks = 3

/**
 * The delay before the process leaves a silent connection for one to a follower's server. The new connection must rank
 * higher for this many ticks in a row. One tick is not enough, because after the leader has stalled, its next beacon
 * reaches the connections at different times.
 */
const confirmationTicks = 2

/** How long the previous connection keeps its subscriptions, so that the other servers learn of the new ones first. */
export const overlapTicks = 5

/**
 * How long a server that fell silent must be heard before a working connection is left for it. Otherwise each flap of a
 * link would cause a pause.
 */
export const probationTicks = 25

/** The pause before an address is dialled again doubles from this. */
const firstRedialTicks = 3

/**
 * The longest such pause while the process does not hear the leader, and while it hears the leader through another
 * server.
 */
const maxRedialTicks = { silent: 25, hearsLeader: 300 } as const

/**
 * While the leader is heard through another server, the processes spread their moves over this time. A hundred logins
 * at once can delay the heartbeats of the new leader until it steps down.
 */
export const spreadTicks = 20

/**
 * A single address may be that of a load balancer, which gives each connection another server. So it has several slots.
 */
const slotsOfSingleAddress = 3

/**
 * How many attempts of one slot may be under way. After a failure all processes connect at once, and further attempts
 * would only slow those handshakes down. But a load balancer may have passed the first attempt to a silent server.
 */
const maxOpenDials = { direct: 1, balanced: 2 } as const

/**
 * How long queue subscriptions have extra weight after a change of leader. NATS needs up to 20 s to drop the route to a
 * dead host.
 */
export const weightedTicks = 150

/** A higher rank is better. */
const ranks = { silent: 0, hearsLeader: 1, atLeader: 2 } as const

/** Identifies a connection. The shell chooses the numbers. */
export type LinkId = number

interface Link {
  readonly id: LinkId
  /** The name of its NATS server, or of the last one while it is disconnected. */
  server: string
  status: 'connected' | 'stopping' | 'disconnected'
  /** Whether a beacon has arrived since it connected. */
  hasHeard: boolean
  /** Ticks since the last beacon, or since it connected. */
  quietTicks: number
}

/** A connection that carries only beacons, until the process moves to it or closes it. */
interface Candidate extends Link {
  readonly slot: number
  /** Ticks in a row at which it heard the leader. */
  goodTicks: number
  /** Ticks in a row at which its rank was above that of the current connection. */
  betterTicks: number
}

/** The attempts to connect to one address. */
interface Slot {
  /** The index of the address. */
  readonly address: number
  readonly maxOpenDials: number
  openDials: number
  attempts: number
  waitTicks: number
}

/** The state of the choice. Plain data. */
export interface Choice {
  /** The connection on which the process publishes. */
  current: Link
  candidates: Candidate[]
  /** Earlier connections that are still subscribed. */
  previous: { readonly id: LinkId; readonly wasSilent: boolean; leftTicks: number }[]
  readonly slots: readonly Slot[]
  /** How long this process waits before a move that is not urgent. */
  readonly patienceTicks: number
  /** The last leader that any connection has heard. */
  leader: (Beacon & { quietTicks: number }) | undefined
  /** The leader and the rank for which the slots count their attempts. */
  searchReason: string | undefined
  /** The last server that was left because it was silent. A server has a new name after each start. */
  onProbation: string | undefined
  weightedTicksLeft: number
}

export type ChoiceEvent =
  | { readonly kind: 'tick' }
  /** Each `dial` ends with one of these two. */
  | { readonly kind: 'opened'; readonly link: LinkId; readonly slot: number; readonly server: string }
  | { readonly kind: 'dialFailed'; readonly slot: number }
  | { readonly kind: 'beacon'; readonly link: LinkId; readonly beacon: Beacon }
  /** The connection is lost, or its server has announced that it will stop. */
  | { readonly kind: 'disconnected' | 'stopping'; readonly link: LinkId }
  | { readonly kind: 'reconnected'; readonly link: LinkId; readonly server: string }

export type ChoiceEffect =
  /**
   * Opens a connection to the address with this index. If `wanted` is set, a connection to any other server is of no
   * use.
   */
  | { readonly kind: 'dial'; readonly slot: number; readonly address: number; readonly wanted: string | undefined }
  /**
   * Subscribes on this connection, and publishes on it from now on. If the previous one `wasSilent`, messages may have
   * been lost.
   */
  | { readonly kind: 'move'; readonly link: LinkId; readonly wasSilent: boolean }
  /** Closes a connection. `drain` first delivers the messages that are on their way to it. */
  | { readonly kind: 'drain' | 'close'; readonly link: LinkId }
  /** Gives the queue subscriptions extra weight, or takes it away. */
  | { readonly kind: 'weigh'; readonly isWeighted: boolean }

/**
 * @param addresses how many addresses there are to dial
 * @param chance a random number from [0, 1)
 */
export function newChoice(link: LinkId, server: string, addresses: number, chance: number): Choice {
  const isSingle = addresses === 1
  return {
    current: newLink(link, server),
    candidates: [],
    previous: [],
    slots: Array.from({ length: isSingle ? slotsOfSingleAddress : addresses }, (_, index) => ({
      address: isSingle ? 0 : index,
      maxOpenDials: isSingle ? maxOpenDials.balanced : maxOpenDials.direct,
      openDials: 0,
      attempts: 0,
      waitTicks: 0,
    })),
    patienceTicks: Math.floor(chance * spreadTicks),
    leader: undefined,
    searchReason: undefined,
    onProbation: undefined,
    weightedTicksLeft: 0,
  }
}

/**
 * Advances the choice in place. The process moves only to a connection of a higher rank, so silence alone never costs
 * it a connection.
 */
export function advanceChoice(choice: Choice, event: ChoiceEvent): readonly ChoiceEffect[] {
  return [...record(choice, event), ...choose(choice)]
}

/** Whether the choice needs ticks. It needs none at a single server, or at one without beacons. */
export function needsTicks({ current, previous, weightedTicksLeft }: Choice): boolean {
  return hasBeacons(current.server) || previous.length > 0 || weightedTicksLeft > 0
}

/**
 * Whether a tick could only notice that beacons have stopped. The shell may then put the tick off at each beacon, which
 * wakes an idle process less often.
 */
export function isSettled(choice: Choice): boolean {
  return (
    rankOf(choice, choice.current) === ranks.atLeader && choice.previous.length === 0 && choice.weightedTicksLeft === 0
  )
}

/** Whether the current connection leads to the leader, or is too new to tell. */
export function hearsLeader({ current }: Choice): boolean {
  return !isSilent(current)
}

function newLink(id: LinkId, server: string): Link {
  return { id, server, status: 'connected', hasHeard: false, quietTicks: 0 }
}

function record(choice: Choice, event: ChoiceEvent): readonly ChoiceEffect[] {
  if (event.kind === 'tick') return tick(choice)
  if (event.kind === 'opened' || event.kind === 'dialFailed') {
    const slot = choice.slots[event.slot] as Slot
    slot.openDials -= 1
    if (event.kind === 'dialFailed') return []
    choice.candidates.push({ ...newLink(event.link, event.server), slot: event.slot, goodTicks: 0, betterTicks: 0 })
    return []
  }
  const link = [choice.current, ...choice.candidates].find(({ id }) => id === event.link)
  if (link === undefined) return []
  if (event.kind === 'beacon') return hear(choice, link, event.beacon)
  if (event.kind === 'reconnected') Object.assign(link, newLink(link.id, event.server))
  else link.status = event.kind
  return []
}

function hear(choice: Choice, link: Link, beacon: Beacon): readonly ChoiceEffect[] {
  const { leader } = choice
  // A deposed leader goes on for a moment. But a restored group may really have a lower term, so that counts once the
  // higher one is silent.
  if (leader !== undefined && beacon.term < leader.term && leader.quietTicks < silentTicks) return []
  link.hasHeard = true
  link.quietTicks = 0
  choice.leader = { ...beacon, quietTicks: 0 }
  if (leader === undefined || leader.server === beacon.server) return []
  const wasWeighted = choice.weightedTicksLeft > 0
  choice.weightedTicksLeft = weightedTicks
  return wasWeighted ? [] : [{ kind: 'weigh', isWeighted: true }]
}

function tick(choice: Choice): readonly ChoiceEffect[] {
  const { current, candidates, slots, leader } = choice
  const effects: ChoiceEffect[] = []
  for (const link of [current, ...candidates]) link.quietTicks += 1
  if (leader !== undefined) leader.quietTicks += 1
  for (const slot of slots) slot.waitTicks = Math.max(0, slot.waitTicks - 1)
  for (const candidate of candidates) {
    const rank = rankOf(choice, candidate)
    candidate.goodTicks = rank === ranks.silent ? 0 : candidate.goodTicks + 1
    candidate.betterTicks = rank > rankOf(choice, current) ? candidate.betterTicks + 1 : 0
  }
  for (const link of choice.previous) {
    link.leftTicks -= 1
    if (link.leftTicks === 0) effects.push({ kind: link.wasSilent ? 'close' : 'drain', link: link.id })
  }
  choice.previous = choice.previous.filter(({ leftTicks }) => leftTicks > 0)
  if (choice.weightedTicksLeft === 1) effects.push({ kind: 'weigh', isWeighted: false })
  choice.weightedTicksLeft = Math.max(0, choice.weightedTicksLeft - 1)
  return effects
}

function choose(choice: Choice): readonly ChoiceEffect[] {
  const { current } = choice
  if (!hasBeacons(current.server) || rankOf(choice, current) === ranks.atLeader) {
    choice.searchReason = undefined
    return closeCandidates(choice, () => true)
  }
  const better = betterCandidate(choice)
  if (better !== undefined) return [move(choice, better), ...choose(choice)]
  const closed = closeCandidates(choice, (candidate) => isUseless(choice, candidate))
  return isNew(current) ? closed : [...closed, ...dial(choice)]
}

function betterCandidate(choice: Choice): Candidate | undefined {
  const { current, candidates, onProbation } = choice
  const isWorking = rankOf(choice, current) > ranks.silent
  const atLeader = candidates.find(
    (candidate) =>
      rankOf(choice, candidate) === ranks.atLeader &&
      candidate.server !== current.server &&
      (!isWorking || candidate.server !== onProbation || candidate.goodTicks >= probationTicks),
  )
  if (atLeader !== undefined || isWorking || isNew(current)) return atLeader
  return candidates
    .filter((candidate) => candidate.betterTicks >= confirmationTicks && rankOf(choice, candidate) > ranks.silent)
    .toSorted((one, other) => rankOf(choice, other) - rankOf(choice, one))[0]
}

function move(choice: Choice, to: Candidate): ChoiceEffect {
  const from = choice.current
  const wasSilent = isSilent(from)
  if (wasSilent) choice.onProbation = from.server
  choice.previous.push({ id: from.id, wasSilent, leftTicks: overlapTicks })
  choice.current = to
  choice.candidates = choice.candidates.filter((candidate) => candidate !== to)
  return { kind: 'move', link: to.id, wasSilent }
}

/**
 * While no leader is heard, one connection to each other server is kept, so that the process can move at the first
 * beacon of the next leader.
 */
function isUseless(choice: Choice, candidate: Candidate): boolean {
  if (candidate.status !== 'connected' || !hasBeacons(candidate.server)) return true
  const currentRank = rankOf(choice, choice.current)
  if (isNew(candidate) || rankOf(choice, candidate) > currentRank) return false
  const first = [choice.current, ...choice.candidates].find(({ server }) => server === candidate.server)
  return currentRank > ranks.silent || first !== candidate
}

function closeCandidates(choice: Choice, isClosed: (candidate: Candidate) => boolean): readonly ChoiceEffect[] {
  const closed = choice.candidates.filter(isClosed)
  choice.candidates = choice.candidates.filter((candidate) => !closed.includes(candidate))
  return closed.map(({ id }) => ({ kind: 'close', link: id }))
}

function dial(choice: Choice): readonly ChoiceEffect[] {
  const { current, candidates, slots, leader } = choice
  const wanted = isSilent(current) || leader?.server === current.server ? undefined : leader?.server
  const isUrgent = rankOf(choice, current) === ranks.silent
  const reason = `${wanted} ${isUrgent}`
  if (reason !== choice.searchReason)
    for (const slot of slots) Object.assign(slot, { attempts: 0, waitTicks: isUrgent ? 0 : choice.patienceTicks })
  choice.searchReason = reason
  if (candidates.some(({ server }) => server === wanted)) return []
  const effects: ChoiceEffect[] = []
  for (const [index, slot] of slots.entries()) {
    if (slot.waitTicks > 0 || slot.openDials >= slot.maxOpenDials) continue
    if (candidates.some((candidate) => candidate.slot === index)) continue
    const maxTicks = isUrgent ? maxRedialTicks.silent : maxRedialTicks.hearsLeader
    slot.waitTicks = Math.min(firstRedialTicks * 2 ** slot.attempts, maxTicks)
    slot.attempts += 1
    slot.openDials += 1
    effects.push({ kind: 'dial', slot: index, address: slot.address, wanted })
  }
  return effects
}

function rankOf({ leader }: Choice, link: Link): number {
  if (link.status !== 'connected' || !link.hasHeard || isSilent(link)) return ranks.silent
  return link.server === leader?.server ? ranks.atLeader : ranks.hearsLeader
}

function isSilent({ status, quietTicks }: Link): boolean {
  return status === 'disconnected' || quietTicks >= silentTicks
}

/** Whether it is too early to say that no beacon arrives. */
function isNew(link: Link): boolean {
  return link.status === 'connected' && !link.hasHeard && !isSilent(link)
}
