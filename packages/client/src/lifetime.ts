import { reasonCodes, startStackAtCaller } from '@verdict/protocol'
import { TransientMap } from '@verdict/runtime/internal'
import { pause } from './abort-signal.ts'
import { SessionManager } from './coordination/session-manager.ts'
import { ClientError, isLeaseLost, isTransactionAborted } from './core/errors.ts'
import type { ClientContext, Group } from './requests/group.ts'
import { addConnectionError } from './requests/group-connection.ts'

/** The most transactions of one client that run or wait in its queue. This limits the memory of the queue. */
export const maxTransactions = 65_536

const closedMessage = 'This client is closed. Create a new one with startService or connect.'

const disposedMessage =
  'This client is closed, because the block or module that declared it with `await using` has ended. In a server, which keeps running after its module has loaded, ' +
  'write `export const verdict = await connect({ … })`.'

const stoppedMessage =
  'The in-process Verdict (startInProcess) that this client uses has stopped. If test files share modules, for example with isolate: false, start ' +
  'it once for all of them.'

/** The connection of a client to its bus. */
export interface Connection {
  readonly disconnect: () => Promise<void>
  readonly keepAlive: (isNeeded: boolean) => void
  /** Aborts when the in-process Verdict (`startInProcess`) stops. */
  readonly ended: AbortSignal | undefined
  /** Present if transactions fail quickly during an outage, instead of using up their budgets. */
  readonly availability?: {
    /** Why no transaction can begin now. Undefined if one can. */
    readonly problem: () => string | undefined
    /** Waits briefly for the problem to clear, and otherwise rejects with ClientError `unavailable`. */
    readonly wait: () => Promise<void>
  }
}

/** Tracks the running work of a client, keeps the process alive for that work, and closes the client after it. */
export class Lifetime {
  readonly sessions: SessionManager
  /** Whether `await using` has closed the client, which the error for a later use explains. */
  isDisposed = false
  readonly #context: ClientContext
  readonly #group: Group
  readonly #connection: Connection
  readonly #running = new TransientMap<Promise<unknown>, true>()
  /** How many tasks keep the process alive. */
  #keepAliveCount = 0
  #closing: Promise<void> | undefined
  #nextTurn: Promise<void> | undefined

  constructor(context: ClientContext, group: Group, connection: Connection, leaseTtlMs: number) {
    this.#context = context
    this.#group = group
    this.#connection = connection
    this.sessions = new SessionManager(context, group, leaseTtlMs, () => this.keepAlive())
  }

  get runningCount(): number {
    return this.#running.size
  }

  get isClosing(): boolean {
    return this.#closing !== undefined
  }

  get isOpen(): boolean {
    return !this.isClosing && !this.#connection.ended?.aborted
  }

  close(): Promise<void> {
    this.#closing ??= this.#drain()
    return this.#closing
  }

  /** Like `run`, but also reports a failure, and adds its likely cause to the error. */
  async track<T>(begin: () => Promise<T>): Promise<T> {
    const { world } = this.#context
    const begunAtMs = world.clock.nowMs()
    try {
      return await this.run(begin)
    } catch (error) {
      addConnectionError(error, world, begunAtMs)
      if (isLeaseLost(error)) await this.sessions.checkClaims()
      this.#context.instrumentation.metrics.refused(error)
      this.#context.activity?.refused(error)
      if (isRefusal(error)) await this.nextTurn()
      startStackAtCaller(error)
      throw error
    }
  }

  /** Lets the event loop turn, which a caller that retries a refusal at once would otherwise prevent. */
  nextTurn(): Promise<void> {
    this.#nextTurn ??= pause(this.#context.world.clock, 0, undefined)
      .finally(this.keepAlive())
      .then(() => {
        this.#nextTurn = undefined
      })
    return this.#nextTurn
  }

  get isUnavailable(): boolean {
    return this.#connection.availability?.problem() !== undefined
  }

  /** @throws ClientError `unavailable` */
  async waitUntilAvailable(): Promise<void> {
    await this.track(async () => await this.#connection.availability?.wait())
  }

  /** @throws ClientError `closed` */
  checkOpen(): void {
    if (this.#closing !== undefined) throw new ClientError('closed', this.isDisposed ? disposedMessage : closedMessage)
    if (this.#connection.ended?.aborted) throw new ClientError('closed', stoppedMessage)
  }

  /** Keeps the process alive until the returned function is called. */
  keepAlive(): () => void {
    this.#keepAliveCount += 1
    if (this.#keepAliveCount === 1) this.#connection.keepAlive(true)
    return () => {
      this.#keepAliveCount -= 1
      if (this.#keepAliveCount === 0) this.#connection.keepAlive(false)
    }
  }

  /** Runs work for which `close` waits. @throws ClientError `closed` or `overloaded` */
  async run<T>(begin: () => Promise<T>): Promise<T> {
    this.checkOpen()
    if (this.#running.size >= maxTransactions) {
      throw new ClientError(
        'overloaded',
        `This client already has ${maxTransactions} running or waiting transactions, which is the limit (not configurable). Try again later.`,
        'maxTransactions',
      )
    }
    const release = this.keepAlive()
    const running = begin()
    this.#running.set(running, true)
    try {
      return await running
    } finally {
      this.#running.delete(running)
      release()
    }
  }

  async #drain(): Promise<void> {
    await Promise.allSettled(this.#running.keys())
    // Otherwise the process could exit while the caller awaits `close` on an idle client.
    this.keepAlive()
    await this.sessions.close(new ClientError('closed', closedMessage))
    this.#group.stop()
    this.#context.activity?.close()
    await this.#connection.disconnect()
  }
}

/** Whether the error invites a retry, and may have been thrown without any wait. */
function isRefusal(error: unknown): boolean {
  if (isTransactionAborted(error)) return error.reason.code === reasonCodes.overloaded
  return error instanceof ClientError && error.retryable
}
