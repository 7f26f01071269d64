import { cutText, type InstanceId, type ParticipantName, type Standing, type StoreFinding } from '@verdict/protocol'
import type { Timer, World } from '@verdict/runtime'
import { withTimeLimit } from '@verdict/runtime/internal'
import type { Resource } from '../contract/resource.ts'
import type { StoreIdentity } from '../core/row.ts'
import { differenceFromCopy, findingOfCopies, type StoreDifference } from '../core/store-differences.ts'

/** A server that takes longer to identify itself counts as gone. */
const readMs = 4_000

/** How long an instance waits for the others to read their servers, and how often a refused one asks again. */
const roundMs = 5_000

/**
 * A refused instance joins after this many rounds without a reply of the other primary's instances, which is a minute.
 * Otherwise a preview would take over whenever production restarts.
 */
const quietRounds = 12

interface CopyCheckPorts {
  readonly participant: ParticipantName
  readonly instance: InstanceId
  readonly world: World
  readonly store: StoreIdentity
  readonly resource: Pick<Resource<object>, 'identify'>
  /** Sends this instance's `standing` with these fields, to one instance or to all. */
  readonly send: (fields: Pick<Standing, 'server' | 'serverCheck'>, to?: InstanceId) => void
  readonly changed: () => void
}

/**
 * Keeps a starting instance from working on a physical copy of the store, or on a second primary (rule R9). A copy has
 * the identity of its original, so only the running servers differ. They also differ after a restart or a failover, so
 * a difference counts only if both instances have just read their servers again.
 */
export class CopyCheck {
  readonly #ports: CopyCheckPorts
  /** The instances that have named another server while this one was starting. */
  readonly #suspects = new Set<InstanceId>()
  /** The instances that have last been found on another primary. */
  #rivals: readonly InstanceId[] = []
  /** The replies of the present round. */
  readonly #replies = new Map<InstanceId, Standing>()
  readonly #allReplied = Promise.withResolvers<void>()
  #phase: 'starting' | 'refused' | 'running' | 'stopped' = 'starting'
  #reading: Promise<StoreIdentity | undefined> | undefined
  #timer: Timer | undefined
  /** Set while the instance is refused. */
  difference: StoreDifference | undefined
  /** Set while the instance works although the primary that it has outwaited is back. */
  finding: StoreFinding | undefined

  constructor(ports: CopyCheckPorts) {
    this.#ports = ports
  }

  /** Decides whether the instance may work. It takes no time unless another instance has named another server. */
  async start(): Promise<void> {
    if (this.#suspects.size > 0) {
      this.#ports.send({ serverCheck: 'requested' })
      await withTimeLimit(this.#ports.world.clock, roundMs, () => this.#allReplied.promise)
      const found = await this.#compare()
      if (typeof found === 'object') this.difference = found
    }
    this.#phase = this.difference === undefined ? 'running' : 'refused'
    if (this.#phase === 'refused') this.#askAgain(0)
  }

  /** Handles the message of another instance on a store with the same identity. */
  received(message: Standing): void {
    const { instance, server, serverCheck } = message
    const own = this.#ports.store.server
    if (own === undefined) return
    if (serverCheck === 'requested') void this.#reply(instance)
    if (serverCheck === 'done') {
      this.#replies.set(instance, message)
      if ([...this.#suspects].every((suspect) => this.#replies.has(suspect))) this.#allReplied.resolve()
    } else if (this.#phase === 'starting' && server !== undefined && server !== cutText(own))
      this.#suspects.add(instance)
  }

  stop(): void {
    this.#phase = 'stopped'
    this.#timer?.cancel()
  }

  /** Names this instance's primary, if the other instance must yield to it. Of two that start, the lower id stays. */
  async #reply(to: InstanceId): Promise<void> {
    const hasPriority = this.#phase === 'running' || (this.#phase === 'starting' && this.#ports.instance < to)
    const reached = hasPriority ? await this.#read() : undefined
    const server = reached?.isReadOnly ? undefined : reached?.server
    if (this.#phase !== 'stopped')
      this.#ports.send({ serverCheck: 'done', ...(server !== undefined && { server: cutText(server) }) }, to)
  }

  /**
   * Ends a round. Without a difference, it returns whether another instance works on this instance's server, or still
   * runs while its own server is down.
   */
  async #compare(): Promise<StoreDifference | 'shared' | 'outage' | 'alone'> {
    const { participant, store } = this.#ports
    const primaries = [...this.#replies.values()].filter(({ server }) => server !== undefined)
    const hasRival = this.#rivals.some((rival) => this.#replies.has(rival))
    this.#replies.clear()
    if (primaries.length === 0) return hasRival ? 'outage' : 'alone'
    const own = (await this.#read()) ?? store
    const others = primaries.filter(({ server }) => server !== cutText(own.server ?? ''))
    this.#rivals = others.map(({ instance }) => instance)
    return others[0] === undefined ? 'shared' : differenceFromCopy(participant, own, others[0])
  }

  /** @param quiet the number of rounds in a row in which no instance of another primary has replied */
  #askAgain(quiet: number): void {
    const { world, send } = this.#ports
    const sinceMs = world.clock.nowMs()
    send({ serverCheck: 'requested' })
    this.#timer = world.clock.after(roundMs, () => void this.#endRound(quiet, sinceMs))
  }

  async #endRound(quietBefore: number, sinceMs: number): Promise<void> {
    const { world, changed } = this.#ports
    const found = await this.#compare()
    if (this.#phase === 'stopped') return
    // Silence proves nothing if this instance was cut off from NATS.
    const quiet = found === 'alone' && world.bus.trouble?.(sinceMs) === undefined ? quietBefore + 1 : 0
    if (found !== 'shared' && quiet < quietRounds) return this.#askAgain(quiet)
    this.#phase = 'running'
    this.difference = undefined
    changed()
    if (found === 'alone') this.#watchOthers(false)
  }

  /**
   * Keeps asking after a takeover, because the other primary may come back. Only an operator knows which one is right
   * then. A restart within a round looks the same, so it takes two rounds.
   */
  #watchOthers(hasDiffered: boolean): void {
    const { world, send } = this.#ports
    send({ serverCheck: 'requested' })
    this.#timer = world.clock.after(roundMs, () => void this.#endWatch(hasDiffered))
  }

  async #endWatch(hasDiffered: boolean): Promise<void> {
    const own = await this.#read()
    if (this.#phase === 'stopped') return
    const primary = own?.isReadOnly ? undefined : own?.server
    const other = [...this.#replies.values()].find(({ server }) => primary && server && server !== cutText(primary))
    this.#replies.clear()
    this.finding = hasDiffered && own && other ? findingOfCopies(own, other) : undefined
    this.#watchOthers(other !== undefined)
  }

  /** What a new connection reaches now. Undefined if that is not this instance's store. Never rejects. */
  #read(): Promise<StoreIdentity | undefined> {
    const { world, resource, store } = this.#ports
    this.#reading ??= withTimeLimit(world.clock, readMs, async () => await resource.identify?.())
      .catch(() => undefined) // the health check reports the error
      .then((reached) => {
        this.#reading = undefined
        return reached?.lineage === store.lineage ? reached : undefined
      })
    return this.#reading
  }
}
