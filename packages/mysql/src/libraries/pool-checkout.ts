// A method that the service has saved before startup would lend connections that work outside the transaction:
//   const getConnection = promisify(pool.getConnection.bind(pool))
// A subclass, a wrapper or a bound copy of `getConnection` ends in the driver's own method, which has no hook. That
// method passes its callback on in only one place: it puts the callback into a queue if the pool is full. So the pool
// appears full to a request that may belong to a branch, and the queue diverts it.

import { AsyncResource } from 'node:async_hooks'
import { outside } from '@verdict/context'
import { expectInClass, expectMembers } from '@verdict/protocol/internal'
import { unsafe } from '@verdict/sql'
import { type CallerBranch, takeClient } from '../branch/branch-pool.ts'
import { firstOwnerOf, isUnchanged, type Method } from '../branch/driver-methods.ts'
import type { BranchSession } from '../branch/session.ts'
import { releaseThrough } from './pool-release.ts'

type Callback = (error: unknown, connection?: object) => void

/** The internals of a pool of `mysql2`. */
interface Pool {
  emit(event: string, ...values: readonly unknown[]): boolean
  readonly config: object
  readonly _closed: boolean
  readonly _freeConnections: object
  readonly _connectionQueue: { push(callback: Callback): unknown }
}

/** Which requests of a pool are diverted, and where to. */
interface Diversion {
  isDiverted(): boolean
  /** Whether a request still gets a client of its branch after `pool.end()`, instead of the driver's error. */
  outlastsPool(): boolean
  /** @param proceed gives a request to the driver after all */
  serve(callback: Callback, proceed: (callback: Callback) => void): void
}

/** The options with which `getConnection` queues a request. */
const full: PropertyDescriptorMap = {
  connectionLimit: { value: -1 },
  waitForConnections: { value: true },
  queueLimit: { value: 0 },
}

/** Makes the driver's own `getConnection` lend a client of the caller's branch. Check `canJoinCheckout` first. */
export function joinCheckout(pool: object, branch: CallerBranch): void {
  expectMembers('mysql2', pool, ['_removeConnection'], unsafe('a waiting query may join the wrong transaction'))
  expectMembers(
    'mysql2',
    pool,
    ['config.connectionConfig.clientFlags'],
    unsafe("transactions may ignore the pool's options"),
  )
  expectInClass('mysql2', pool, '_pool', 'a custom releaseConnection may block transactions')
  const releaseConnection: Method = Reflect.get(pool, 'releaseConnection')
  const hasCustomRelease = !isUnchanged(pool, 'releaseConnection')
  const release = (client: object): unknown => outside(() => Reflect.apply(releaseConnection, pool, [client]))
  const lend = async (opening: BranchSession | Promise<BranchSession>): Promise<object> => {
    const client = await takeClient(opening)
    return hasCustomRelease ? releaseThrough(release, client, await opening) : client
  }
  divertRequests(pool as Pool, {
    isDiverted: () => branch.mayLend,
    outlastsPool: () => !isUnchanged(pool, 'getConnection'), // otherwise Verdict's own method has served the branch
    serve(callback, proceed) {
      const { session } = branch
      if (session) return void lend(session).then((client) => callback(null, client), callback)
      const inContext = AsyncResource.bind(callback)
      const held = branch.hold()
      return held ? void held.then(() => proceed(inContext), callback) : proceed(inContext)
    },
  })
}

/**
 * Whether the driver works as `joinCheckout` expects. Its `getConnection` is tried on a stand-in for the pool, which
 * has no room for a new connection.
 */
export function canJoinCheckout(pool: object): boolean {
  const hasInternals = ['config', '_closed', '_freeConnections', '_connectionQueue'].every((name) =>
    Object.hasOwn(pool, name),
  )
  const driver = firstOwnerOf(pool, 'getConnection')
  if (!hasInternals || driver === pool || typeof Object((pool as Pool)._connectionQueue).push !== 'function')
    return false
  let isAnswered = false
  try {
    const standIn: Pool = Object.assign(Object.create(driver), {
      config: { connectionLimit: 1, connectionConfig: {} },
      _closed: false,
      _allConnections: { length: 1 },
      _freeConnections: { length: 1 },
      _connectionQueue: [],
    })
    divertRequests(standIn, { isDiverted: () => true, outlastsPool: () => false, serve: (callback) => callback(null) })
    requestFromDriver(standIn, () => {
      isAnswered = true
    })
  } catch {
    return false
  }
  return isAnswered
}

function requestFromDriver(pool: object, callback: Callback): void {
  Reflect.apply(Reflect.get(firstOwnerOf(pool, 'getConnection'), 'getConnection'), pool, [callback])
}

/**
 * The pool appears full from the moment at which the driver asks whether it is closed, which is its first step, until
 * it has queued the request.
 */
function divertRequests(pool: Pool, diversion: Diversion): void {
  let appearsFull = false
  let isPassing = false
  const showTrueState = (): void => {
    appearsFull = false
  }
  const pass = (work: () => unknown): unknown => {
    const wasPassing = isPassing
    isPassing = true
    showTrueState()
    try {
      return work()
    } finally {
      isPassing = wasPassing
    }
  }
  /** Calls the driver outside the transaction, because a new socket would keep the context of the running code. */
  const proceed = (callback: Callback): void => void pass(() => outside(() => requestFromDriver(pool, callback)))

  intercept(pool, '_closed', (isClosed) => {
    appearsFull = !isPassing && (!isClosed || diversion.outlastsPool()) && diversion.isDiverted()
    if (appearsFull) void Promise.resolve().then(showTrueState) // other code than `getConnection` may have asked
    return isClosed && !appearsFull
  })
  intercept(pool, '_freeConnections', (free) => (appearsFull ? [] : free))
  intercept(pool, 'config', (config) => (appearsFull ? Object.create(config, full) : config))

  const emit = pool.emit.bind(pool)
  pool.emit = (event, ...values) => (appearsFull && event === 'enqueue' ? false : emit(event, ...values))
  const queue = pool._connectionQueue
  const push = queue.push.bind(queue)
  queue.push = (callback) => {
    if (!appearsFull) return push(callback)
    showTrueState()
    return diversion.serve(callback, proceed)
  }
  // The other methods that read the state of the pool must see it as it is.
  surround(pool, 'end', pass)
  // After a connection is lost, these methods retry a queued request of another caller, which must not get the branch
  // of the running code.
  for (const name of ['releaseConnection', '_removeConnection'])
    surround(pool, name, (call) => pass(() => outside(call)))
}

function surround(pool: Pool, name: string, run: (call: () => unknown) => unknown): void {
  const method: Method | undefined = Reflect.get(pool, name)
  if (method) Reflect.set(pool, name, (...args: readonly unknown[]) => run(() => Reflect.apply(method, pool, args)))
}

/** Lets `read` decide what readers of a field see. The field can still be assigned. */
function intercept<Name extends keyof Pool>(pool: Pool, name: Name, read: (value: Pool[Name]) => Pool[Name]): void {
  let value = pool[name]
  Object.defineProperty(pool, name, {
    get: () => read(value),
    set(assigned: Pool[Name]) {
      value = assigned
    },
  })
}
