// A Prisma client that has connected before startup does not expose the pool that Verdict must join:
//   await prisma.$connect()
// So the adapter's `startTransaction` is patched, and a probe transaction reveals the adapter and its pool.

import { AsyncLocalStorage } from 'node:async_hooks'
import { outside } from '@verdict/context'
import { findDefiningPrototype, unseen } from '@verdict/sql'
import { inOwnBatches } from './prisma-batches.ts'
import { type Adapter, type AdapterFactory, type PrismaParts, unknownPrisma } from './prisma-client.ts'

/** In the context of a probe, the adapters that it has reached. */
const probing = new AsyncLocalStorage<Adapter[]>()
const patched = new WeakSet<Adapter>()

/**
 * Starts two batches in one tick, and checks that each reaches the adapter in its own asynchronous context. They are
 * answered there, so neither the database nor an extension sees them.
 * @returns the client's adapter, which a client that is already connected does not expose
 * @throws ResourceUnfitError if Prisma mixes up or loses the context
 */
export async function probe({ root, factory }: PrismaParts): Promise<Adapter> {
  answerProbes(await adapterPrototype(factory))
  const sendBatch = (): Promise<unknown> =>
    root.$transaction([root.$executeRawUnsafe('select 1'), root.$executeRawUnsafe('select 1')])
  const send = async (): Promise<readonly Adapter[]> => {
    const reached: Adapter[] = []
    await probing.run(reached, () => inOwnBatches(sendBatch))
    return reached
  }
  const probes = await outside(() => unseen(() => Promise.all([send(), send()])))
  const [adapter] = probes[0]
  if (adapter === undefined || probes.some((reached) => reached.length !== 1)) throw unknownPrisma()
  return adapter
}

/** The class of adapters is not exported, so this creates one. Its pool never connects. */
async function adapterPrototype(factory: AdapterFactory): Promise<Adapter> {
  // Finds PrismaPg itself, because the constructor of a subclass may take other arguments.
  const PrismaPg = findDefiningPrototype(factory, 'connectToShadowDb')?.constructor
  if (PrismaPg === undefined || PrismaPg === Object) throw unknownPrisma()
  const sample = await (Reflect.construct(PrismaPg, [{}]) as AdapterFactory).connect()
  const prototype = findDefiningPrototype(sample, 'startTransaction')
  if (prototype === undefined || typeof sample.underlyingDriver !== 'function') throw unknownPrisma()
  return prototype as Adapter
}

function answerProbes(prototype: Adapter): void {
  if (patched.has(prototype)) return
  patched.add(prototype)
  const { startTransaction } = prototype
  const doNothing = async (): Promise<number> => 0
  prototype.startTransaction = function (...options) {
    const reached = probing.getStore()
    if (reached === undefined) return startTransaction.call(this, ...options)
    reached.push(this)
    return Promise.resolve({ options: {}, executeRaw: doNothing, commit: doNothing, rollback: doNothing })
  }
}
