import {
  type GroupId,
  groupOf,
  type InstanceId,
  maxIdsPerMessage,
  type ParticipantName,
  type Token,
  type TransactionId,
} from '@verdict/protocol'
import type { Blocker, CycleWait, LockWaitReport, ReportedWait, WaitQuery } from '@verdict/protocol/internal'
import { breakCycles } from './cycles.ts'

// The wait-for graph of a leader. It takes reports and returns effects, and does no I/O.
//
// Reports describe different moments, so a cycle in the graph may never have existed. The leader therefore numbers
// *rounds*. Each fact has the round in which the leader first saw it, and the last round that its instance had received
// before it looked again. A cycle is a deadlock if all its facts were seen before some round began and again after it:
// then all its waits existed at the same moment, and none of them can end.

/** An instance repeats its report at least four times in this time. After it, its waits are dropped. */
export const reportLifetimeMs = 1_000

/** A request to an instance is repeated after this time, in case it was lost. A victim is ignored for as long. */
const repeatMs = 150

/** The first pause between two searches for the transaction of a session. */
const minSearchMs = 25
/** The pause doubles up to this limit. */
const maxSearchMs = 400

/**
 * Every instance receives each search, so searches for new sessions are at least this far apart, however many instances
 * report.
 */
const searchGapMs = 10

/**
 * Instances whose waits are known, and the blockers of all these waits together. Further reports are dropped, and their
 * branches rely on lock timeouts.
 */
export const maxInstances = 1_024
export const maxLinks = 16_384

/** An instance of a participant. */
export interface Site {
  readonly participant: ParticipantName
  readonly instance: InstanceId
}

export type DetectorEffect =
  /** Sends a query to one instance, or to all instances of all participants. */
  | { readonly kind: 'query'; readonly site?: Site; readonly query: WaitQuery }
  | {
      readonly kind: 'abort'
      readonly site: Site
      readonly id: TransactionId
      readonly token: Token
      readonly cycle: readonly CycleWait[]
    }

/** When a fact was observed. */
interface Sighting {
  readonly firstRound: number
  lastRound: number
}

/** One blocker of one wait. */
interface Link extends Sighting {
  wait: ReportedWait
  readonly blocker: Blocker
  /** The transaction of a session, according to the instance that uses the session. */
  owner?: Sighting & { readonly id: TransactionId }
  search?: { readonly round: number; readonly atMs: number; readonly pauseMs: number }
}

interface Reporter extends Site {
  n: number
  atMs: number
  links: Map<string, Link>
  asked?: { readonly round: number; readonly atMs: number }
}

interface WaitEdge {
  readonly waiter: TransactionId
  readonly holder: TransactionId
  readonly link: Link
  readonly reporter: Reporter
}

export class WaitGraph {
  readonly #group: GroupId
  readonly #reporters = new Map<string, Reporter>()
  /**
   * When the first attempt of each waiting transaction began. The first estimate stays, so that the order of two
   * transactions does not flip.
   */
  #begunAtMs = new Map<TransactionId, number>()
  readonly #victims = new Map<TransactionId, number>()
  #round: number
  #searchedAtMs = -Infinity

  /** @param term the leader's term. Its rounds are above those of earlier leaders, which instances still repeat. */
  constructor(group: GroupId, term: number) {
    this.#group = group
    this.#round = (term % 2 ** 20) * 2 ** 32
  }

  /** The number of blockers of all waits. */
  get size(): number {
    return [...this.#reporters.values()].reduce((sum, { links }) => sum + links.size, 0)
  }

  add(participant: ParticipantName, report: LockWaitReport, nowMs: number): void {
    const round = report.round > this.#round ? 0 : report.round
    if (report.owners !== undefined) this.#addOwners(participant, report.owners, round)
    const { instance, n, waits } = report
    const key = `${participant} ${instance}`
    const known = this.#reporters.get(key)
    if (waits === undefined || (known ? n <= known.n : this.#reporters.size >= maxInstances)) return
    const added = waits.reduce((sum, { blockers }) => sum + blockers.length, 0) - (known?.links.size ?? 0)
    if (this.size + added > maxLinks) return
    const links = new Map<string, Link>()
    for (const wait of waits) {
      if (!this.#begunAtMs.has(wait.id)) this.#begunAtMs.set(wait.id, nowMs - wait.ageMs)
      for (const blocker of wait.blockers) {
        const name = `${wait.id} ${wait.token} ${wait.what} ${'session' in blocker ? blocker.session : blocker.transaction}`
        const before = known?.links.get(name) ?? { firstRound: this.#round, blocker }
        links.set(name, { ...before, wait, lastRound: round })
      }
    }
    this.#reporters.set(key, { ...known, participant, instance, n, atMs: nowMs, links })
  }

  /** Looks for deadlocks. Returns the victims of confirmed cycles, and the queries that confirm or complete others. */
  detect(nowMs: number): readonly DetectorEffect[] {
    this.#expire(nowMs)
    const effects: DetectorEffect[] = []
    const suspects: (readonly WaitEdge[])[] = []
    // Instances report to every group. Of the groups whose transactions form a cycle, the one with the lowest id breaks
    // it. The cycles of lower groups are left out of the search, because otherwise two leaders could each skip their
    // own cycle in favour of an overlapping one of the other.
    const edges = this.#edges().filter(({ waiter }) => groupOf(waiter) >= this.#group)
    breakCycles(edges, (cycle) => {
      const victim = this.#victimOf(cycle)
      const { token } = victim.link.wait
      if (token === undefined || !cycle.some(({ waiter }) => groupOf(waiter) === this.#group)) return victim.waiter
      if (isVisibleToStore(cycle)) return victim.waiter
      if (isConfirmed(cycle)) {
        this.#victims.set(victim.waiter, nowMs)
        effects.push({ kind: 'abort', site: siteOf(victim), id: victim.waiter, token, cycle: describe(cycle, victim) })
      } else suspects.push(cycle)
      return victim.waiter
    })
    return [...effects, ...this.#queries(suspects, nowMs)]
  }

  /**
   * A participant can name the owners of sessions only for its own waits, because every participant sees the queries.
   */
  #addOwners(participant: ParticipantName, owners: NonNullable<LockWaitReport['owners']>, round: number): void {
    const bySession = new Map(owners.map(({ session, id }) => [session, id]))
    for (const link of this.#links(participant)) {
      const id = 'session' in link.blocker ? bySession.get(link.blocker.session) : undefined
      if (id === undefined || round < (link.owner?.lastRound ?? 0)) continue
      link.owner = { id, firstRound: link.owner?.id === id ? link.owner.firstRound : this.#round, lastRound: round }
    }
  }

  #expire(nowMs: number): void {
    for (const [key, { atMs }] of this.#reporters) if (nowMs - atMs > reportLifetimeMs) this.#reporters.delete(key)
    for (const [id, atMs] of this.#victims) if (nowMs - atMs > repeatMs) this.#victims.delete(id)
    // A victim that still waits afterwards is suspected anew.
    for (const { links } of this.#reporters.values())
      for (const [name, { wait }] of links) if (this.#victims.has(wait.id)) links.delete(name)
    this.#begunAtMs = new Map(this.#links().map(({ wait: { id } }) => [id, this.#begunAtMs.get(id) ?? nowMs]))
  }

  #links(of?: ParticipantName): readonly Link[] {
    return [...this.#reporters.values()].flatMap(({ participant, links }) =>
      of === undefined || of === participant ? [...links.values()] : [],
    )
  }

  /** A transaction that waits for itself is left to the lock timeout, whose error explains that a retry is useless. */
  #edges(): readonly WaitEdge[] {
    return [...this.#reporters.values()].flatMap((reporter) =>
      [...reporter.links.values()].flatMap((link) => {
        const holder = 'transaction' in link.blocker ? link.blocker.transaction : link.owner?.id
        return holder === undefined || holder === link.wait.id ? [] : [{ waiter: link.wait.id, holder, link, reporter }]
      }),
    )
  }

  /**
   * The wait of the youngest transaction that can still be rolled back. Age counts from the first attempt, so a victim
   * wins eventually.
   */
  #victimOf(cycle: readonly WaitEdge[]): WaitEdge {
    const rank = ({ waiter, link }: WaitEdge): number =>
      link.wait.token === undefined ? -Infinity : (this.#begunAtMs.get(waiter) ?? 0)
    return cycle.reduce((chosen, edge) => (rank(edge) > rank(chosen) ? edge : chosen))
  }

  #queries(suspects: readonly (readonly WaitEdge[])[], nowMs: number): readonly DetectorEffect[] {
    if (suspects.some((cycle) => firstRoundOf(cycle) === this.#round)) this.#round += 1
    const asked = { round: this.#round, atMs: nowMs }
    const sites = new Set<Reporter>()
    const searched = new Set(nowMs - this.#searchedAtMs < searchGapMs ? [] : this.#unresolved(nowMs))
    for (const cycle of suspects) {
      const seenRound = firstRoundOf(cycle)
      const isDue = (last: typeof asked | undefined): boolean =>
        last === undefined || last.round <= seenRound || nowMs - last.atMs > repeatMs
      for (const { link, reporter } of cycle) {
        if (link.lastRound <= seenRound && isDue(reporter.asked)) sites.add(reporter)
        if (link.owner && link.owner.lastRound <= seenRound && isDue(link.search)) searched.add(link)
      }
    }
    for (const reporter of sites) reporter.asked = asked
    const sessions = new Set<string>()
    for (const link of searched) {
      if (!('session' in link.blocker) || sessions.size === maxIdsPerMessage) continue
      sessions.add(link.blocker.session)
      link.search = { ...asked, pauseMs: Math.min(maxSearchMs, link.search ? 2 * link.search.pauseMs : minSearchMs) }
    }
    if (sessions.size > 0) this.#searchedAtMs = nowMs
    const { round } = asked
    return [
      ...[...sites].map((reporter) => ({ kind: 'query', site: siteOf({ reporter }), query: { round } }) as const),
      ...(sessions.size === 0 ? [] : [{ kind: 'query', query: { round, sessions: [...sessions] } } as const]),
    ]
  }

  /**
   * The waits for sessions whose transaction should be looked up now. A database finds a cycle by itself if only one
   * participant has waits.
   */
  #unresolved(nowMs: number): readonly Link[] {
    const waiting = [...this.#reporters.values()].filter(({ links }) => links.size > 0)
    if (new Set(waiting.map(({ participant }) => participant)).size < 2) return []
    return this.#links().filter(
      ({ blocker, search }) => 'session' in blocker && (search === undefined || nowMs - search.atMs >= search.pauseMs),
    )
  }
}

/**
 * Whether a database breaks the cycle by itself, with an error that an operation can catch in a savepoint. It does so
 * if each session waits for the very session of the next wait. That is not the case if a holder is prepared, or holds
 * its lock in one branch and waits in another.
 */
function isVisibleToStore(cycle: readonly WaitEdge[]): boolean {
  const sessions = cycle.map(({ link }) => link.wait.sessions)
  return sessions.every((next, at) => next !== undefined && sessions.at(at - 1)?.holders.includes(next.waiter))
}

function sightingsOf(cycle: readonly WaitEdge[]): readonly Sighting[] {
  return cycle.flatMap(({ link }) => (link.owner === undefined ? [link] : [link, link.owner]))
}

/** The round in which the cycle became complete. */
function firstRoundOf(cycle: readonly WaitEdge[]): number {
  return sightingsOf(cycle).reduce((latest, { firstRound }) => Math.max(latest, firstRound), 0)
}

function isConfirmed(cycle: readonly WaitEdge[]): boolean {
  const seenRound = firstRoundOf(cycle)
  return sightingsOf(cycle).every(({ lastRound }) => lastRound > seenRound)
}

function siteOf({ reporter: { participant, instance } }: Pick<WaitEdge, 'reporter'>): Site {
  return { participant, instance }
}

function describe(cycle: readonly WaitEdge[], first: WaitEdge): readonly CycleWait[] {
  const at = cycle.indexOf(first)
  return [...cycle.slice(at), ...cycle.slice(0, at)].map(({ waiter, link, reporter }) => ({
    id: waiter,
    participant: reporter.participant,
    what: link.wait.what,
  }))
}
