import { CommandError, findReplicas, GroupClient, type KnownGroup } from '@verdict/admin'
import type { GroupName, StatusReport } from '@verdict/protocol'
import { type Clock, NatsConnectionError, type Timer } from '@verdict/runtime'
import { isMisconfigured } from '@verdict/runtime/internal'
import { knownName } from '../findings/network.ts'
import {
  callsOf,
  leaderReport,
  type Observation,
  type ObservedCalls,
  observe,
  type Unreachable,
} from '../findings/observation.ts'
import { type LeaderDetails, requestDetails } from '../requests/instances.ts'
import { membersOf, requestReports } from '../requests/reports.ts'

/** Pause between two requests to the same replica. */
const pauseMs = 1_000

/** Longest wait for a replica, so that a silent one hardly delays the page. */
const replyMs = 800

/** After a longer pause without requests it is not known when a replica stopped. */
const gapMs = 10_000

/** Pause between two requests for the services and locks. */
const detailsMs = 2_000

/** Pause between two requests to services for their deferred calls, since each is a transaction. */
const callsMs = 30_000

export interface GroupWatchOptions {
  readonly name: GroupName
  /** The group, if its manifest was given: its replicas are then known without a leader. */
  readonly known?: KnownGroup | undefined
  /** Addresses of the NATS servers, for display. */
  readonly address: string
  readonly clock: Clock
  /** Requests the deferred calls of some services. It gets the names of those that report failed calls. */
  readonly requestCalls?: (failing: readonly string[]) => Promise<readonly ObservedCalls[]>
}

/**
 * Requests the status of all replicas once a second, for all open windows together. Without a window there are no
 * requests.
 */
export class GroupWatch {
  readonly #options: GroupWatchOptions
  readonly #listeners = new Set<(observed: Observation) => void>()
  readonly #lastReplyMs = new Map<string, number>()
  /** The names of the replicas, which their ids may have only in part. */
  #names = new Map<string, string | undefined>()
  #client: GroupClient | undefined
  #group: KnownGroup | undefined
  #disconnected: Error = new Error('Not connected to NATS yet.')
  #unreachableSinceMs: number | undefined
  #ledMs: number | undefined
  #calls: readonly ObservedCalls[] = []
  /** The numbers of failed calls that the services had reported at the last request. */
  #failedCounts = ''
  #callsAtMs = -Infinity
  #isRequestingCalls = false
  #details: { readonly found: LeaderDetails; readonly atMs: number } | undefined
  #pendingDetails: Promise<LeaderDetails> | undefined
  #last: Observation | undefined
  #pending: Promise<Observation> | undefined
  #timer: Timer | undefined

  constructor(options: GroupWatchOptions) {
    this.#options = options
    this.#group = options.known
  }

  /** Sends requests by this connection from now on. */
  connected({ world, namespace, owner, sides }: GroupClient): void {
    this.#client = new GroupClient(world, namespace, owner, replyMs, sides)
    // Connecting can take longer than the wait for a replica, which would then be shown as down.
    sides?.open()
  }

  /** There is no connection, for this reason. */
  disconnected(why: Error): void {
    this.#client?.close()
    this.#client = undefined
    this.#disconnected = why
  }

  /**
   * Drops the cached deferred calls, services and locks after a command has changed them, so that the next observation
   * requests them again.
   */
  invalidate(): void {
    this.#details = undefined
    this.#callsAtMs = -Infinity
    this.#last = undefined
  }

  /** Calls the listener with each new observation. Returns a function that unsubscribes it. */
  follow(listener: (observed: Observation) => void): () => void {
    this.#listeners.add(listener)
    if (this.#timer === undefined) this.#schedulePoll()
    return () => {
      this.#listeners.delete(listener)
      if (this.#listeners.size > 0) return
      this.#timer?.cancel()
      this.#timer = undefined
    }
  }

  /** Returns what is known now: the last observation if it is younger than a second, else a new one. */
  async look(): Promise<Observation> {
    if (this.#last !== undefined && this.#options.clock.wallMs() - this.#last.atMs < pauseMs) return this.#last
    this.#pending ??= this.#observe().finally(() => {
      this.#pending = undefined
    })
    return this.#pending
  }

  #schedulePoll(): void {
    const timer = this.#options.clock.after(pauseMs, () => void this.#poll(timer))
    this.#timer = timer
  }

  async #poll(timer: Timer): Promise<void> {
    const observed = await this.look()
    if (this.#timer !== timer) return
    for (const listener of this.#listeners) listener(observed)
    this.#schedulePoll()
  }

  async #observe(): Promise<Observation> {
    const atMs = this.#options.clock.wallMs()
    if (this.#last !== undefined && atMs - this.#last.atMs > gapMs) this.#forget()
    const observed =
      this.#client === undefined
        ? this.#unreachable(atMs, this.#explain(this.#disconnected, true))
        : await this.#request(this.#client, atMs)
    this.#last = this.#withNames(observed)
    return this.#last
  }

  /** Says whether the servers are away, or refuse this console. */
  #explain({ message: why, cause }: Error, isDisconnected: boolean): Omit<Unreachable, 'forMs'> {
    if (cause instanceof NatsConnectionError && isMisconfigured(cause)) return { why, refused: 'login' }
    if (cause instanceof Error && cause.name === 'NatsPermissionError') return { why, refused: 'request' }
    return isDisconnected ? { why, lostNats: this.#options.address } : { why }
  }

  /** Keeps the names for the time when no server can report them. */
  #withNames(observed: Observation): Observation {
    const replicas = observed.replicas.map((each) => {
      const name = knownName(observed, each.replica) ?? this.#names.get(each.replica)
      return name === undefined || name === each.replica ? each : { ...each, name }
    })
    this.#names = new Map(replicas.map(({ replica, name }) => [replica, name]))
    return { ...observed, replicas }
  }

  async #request(client: GroupClient, atMs: number): Promise<Observation> {
    const why = client.world.bus.trouble?.(Infinity)
    if (why !== undefined) {
      // A bus reports a login that is refused after a reconnect only as text.
      const isRefused = why.includes('the server rejected')
      return this.#unreachable(atMs, isRefused ? { why, refused: 'login' } : { why, lostNats: this.#options.address })
    }
    try {
      this.#group ??= await findReplicas(client, this.#options.name)
      const reports = await requestReports(client, this.#group)
      const { all } = membersOf(reports.answered)
      if (all.length > 0) this.#group = { group: reports.group, replicas: all }
      // The group may have been made anew, or restored, under its name.
      else this.#group = await findReplicas(client, this.#options.name).catch(() => this.#group)
      const observed = observe(reports, atMs)
      const leader = leaderReport(observed)
      const details = leader && (await this.#detailsOf(client, leader, atMs))
      this.#requestCalls({ ...observed, ...details })
      return { ...observed, ...this.#durations(observed), ...details, calls: this.#calls }
    } catch (error) {
      if (!(error instanceof CommandError)) throw error
      return this.#unreachable(atMs, this.#explain(error, false))
    }
  }

  /**
   * Returns recent details and refreshes them in the background, because a silent instance delays the reply for
   * seconds.
   */
  async #detailsOf(client: GroupClient, leader: StatusReport, atMs: number): Promise<LeaderDetails> {
    const known = this.#details
    if (known !== undefined && atMs - known.atMs < detailsMs) return known.found
    this.#pendingDetails ??= requestDetails(client, leader)
      .then((found) => {
        // One lost reply does not make the state unknown.
        const isLost = found.instances === undefined && known !== undefined && atMs - known.atMs < gapMs
        if (!isLost) this.#details = { found, atMs: this.#options.clock.wallMs() }
        return found
      })
      .finally(() => {
        this.#pendingDetails = undefined
      })
    return known !== undefined && atMs - known.atMs < gapMs ? known.found : await this.#pendingDetails
  }

  #forget(): void {
    this.#lastReplyMs.clear()
    this.#calls = []
    this.#callsAtMs = -Infinity
    this.#ledMs = undefined
    this.#unreachableSinceMs = undefined
  }

  /** For how long replicas have been silent and the group without a leader, as far as that was seen. */
  #durations({ atMs, replicas, ...rest }: Observation): Pick<Observation, 'replicas' | 'leaderlessMs'> {
    this.#unreachableSinceMs = undefined
    for (const { replica, report } of replicas) if (report !== undefined) this.#lastReplyMs.set(replica, atMs)
    if (leaderReport({ atMs, replicas, ...rest }) !== undefined) this.#ledMs = atMs
    this.#ledMs ??= atMs
    return {
      leaderlessMs: atMs - this.#ledMs,
      replicas: replicas.map((each) => {
        const lastMs = each.report === undefined ? this.#lastReplyMs.get(each.replica) : undefined
        return lastMs === undefined ? each : { ...each, silentMs: atMs - lastMs }
      }),
    }
  }

  #unreachable(atMs: number, unreachable: Omit<Unreachable, 'forMs'>): Observation {
    this.#unreachableSinceMs ??= atMs
    const replicas = this.#group?.replicas ?? []
    return {
      atMs,
      unreachable: { ...unreachable, forMs: atMs - this.#unreachableSinceMs },
      replicas: replicas.map((replica) => ({ replica, isLearner: false })),
    }
  }

  /**
   * The next observation has the replies: a service that is down would delay this one. What was known of its calls
   * stays.
   */
  #requestCalls(observed: Observation): void {
    const { requestCalls } = this.#options
    if (requestCalls === undefined || this.#isRequestingCalls) return
    const failing = callsOf(observed).filter(({ failed }) => failed > 0)
    const counts = failing.map(({ participant, failed }) => `${participant} ${failed}`).join()
    if (observed.atMs - this.#callsAtMs < callsMs && counts === this.#failedCounts) return
    this.#callsAtMs = observed.atMs
    this.#failedCounts = counts
    this.#isRequestingCalls = true
    const request = requestCalls(failing.map(({ participant }) => participant))
    void request
      .finally(() => (this.#isRequestingCalls = false))
      .then((replies) => {
        this.#calls = replies.map(({ unknown, ...each }) => {
          const previous = this.#calls.find(({ participant }) => participant === each.participant)
          return unknown === undefined ? each : { ...each, ...previous, unknown }
        })
      })
  }
}
