// An operation may leave code running that uses the client of `follow` before the outcome is known:
//   setTimeout(async () => await prisma.audit.create({ data }))
// This *late query* must not be stored if the transaction aborts, so it waits for the commit.

import { extend } from './prisma-extensions.ts'

type Method = (...call: readonly unknown[]) => unknown

/** A query of postgres.js. It calls its `handler` to be sent, however it is started. */
interface Query {
  handler: (query: Query) => void
  reject(error: unknown): void
}

/** The methods of postgres.js that only create a query or a value. Any other may use a connection at once. */
const lazyMethods: ReadonlySet<PropertyKey> = new Set(['unsafe', 'file', 'json', 'array', 'typed', 'types'])

/**
 * Whether this is a client of postgres.js or Prisma. Any other, such as Drizzle's, stays with its branch, which refuses
 * a late query.
 */
export function canHold(own: object): boolean {
  return typeof own === 'function' || '$extends' in own
}

/**
 * Returns a client of postgres.js or Prisma whose queries wait before they are sent, for code that runs between the end
 * of its operation and the outcome.
 * @param hold returns the promise to wait for, if there still is one. If it rejects, the query fails.
 */
export function heldClient<Db extends object>(own: Db, hold: () => Promise<void> | undefined): Db {
  const afterHold = async <T>(work: () => T): Promise<Awaited<T>> => {
    await hold()
    return await work()
  }
  const holdQuery = (result: unknown): unknown => {
    const query: Partial<Query> = Object(result)
    const { handler } = query
    if (typeof handler !== 'function') return result
    const send = (sent: Query): void =>
      void afterHold(() => handler(sent)).catch((error: unknown) => sent.reject(error))
    query.handler = Object.assign(send, handler) // postgres.js keeps its options there
    return result
  }
  const $allOperations = ({ args, query }: { readonly args: unknown; readonly query: Method }): unknown =>
    afterHold(() => query(args))
  const isPrisma = '$extends' in own
  const client = isPrisma ? extend(own, { query: { $allOperations } }) : own
  return new Proxy(client, {
    apply: (_, self, call) => holdQuery(Reflect.apply(client as Method, self, call)),
    get(_, name) {
      const member: unknown = Reflect.get(client, name)
      if (typeof member !== 'function') return member
      const run: Method = (...call) => Reflect.apply(member, client, call)
      const isEager = isPrisma ? name === '$transaction' : !lazyMethods.has(name)
      if (isEager) return (...call: readonly unknown[]) => afterHold(() => run(...call))
      return isPrisma ? run : (...call: readonly unknown[]) => holdQuery(run(...call))
    },
  })
}
