import type { DeferredCallStore, OpenBranch, OpenCall, Resource } from '@verdict/participant'
import type { TestedParticipant } from '../../packages/testing/src/crash-kit/example.ts'
import { type TappedOperations, tapOperations } from '../../packages/testing/src/crash-kit/tapped-operation.ts'
import type { Probe } from './probe.ts'

/** A participant with a probe, and what is needed to crash its process. */
export interface TappedParticipant {
  readonly participant: TappedOperations
  /** Local transactions that are neither prepared nor ended. */
  readonly open: ReadonlySet<Open>
  /** Closes the store's connections as a crash would: open branches are rolled back, prepared ones stay. */
  disconnect(): Promise<void>
}

/** A branch, or the local transaction of a deferred call. */
type Open = Pick<OpenBranch<object>, 'rollback'>

/** Returns the participant with a probe between it and its store, and between its operations and their session. */
export function tapParticipant(tested: TestedParticipant, probe: Probe): TappedParticipant {
  const { resource } = tested
  const open = new Set<Open>()
  const participant = tapOperations(tested, probe, tapResource(resource, probe, open))
  const disconnect = async (): Promise<void> => {
    await Promise.all([...open].map((branch) => branch.rollback()))
    await resource.stop()
  }
  return { participant, open, disconnect }
}

function tapResource(resource: Resource<object>, probe: Probe, open: Set<Open>): Resource<object> {
  return overrideMembers(resource, {
    async start(context) {
      const { calls, ...facts } = await resource.start({ ...context, isTest: true })
      return calls === undefined ? facts : { ...facts, calls: tapCalls(calls, probe, open) }
    },
    open: (options) =>
      probe.request(async () => {
        const branch = await resource.open(options)
        open.add(branch)
        return tapBranch(branch, probe, open)
      }),
    finish: (key, ending) =>
      probe.request(async () => {
        await probe.reach('ending')
        const done = await resource.finish(key, ending)
        await probe.reach('ended')
        return done
      }),
    look: (id) => probe.request(() => resource.look(id)),
    inDoubt: (minAgeMs, limit) => probe.request(() => resource.inDoubt(minAgeMs, limit)),
    tombstone: (id, digest) => probe.request(() => resource.tombstone(id, digest)),
    stop: async () => {
      if (!probe.isDead) await resource.stop()
    },
  })
}

function tapCalls(calls: DeferredCallStore, probe: Probe, open: Set<Open>): DeferredCallStore {
  return {
    look: (...args) => probe.request(() => calls.look(...args)),
    claim: (options) => probe.request(() => calls.claim(options)),
    destinations: (...args) => probe.request(() => calls.destinations(...args)),
    take: (...args) => probe.request(() => calls.take(...args)),
    find: (key) => probe.request(() => calls.find(key)),
    settle: (...args) => probe.request(() => calls.settle(...args)),
    list: (group) => probe.request(() => calls.list(group)),
    retry: (...args) => probe.request(() => calls.retry(...args)),
    advance: (...args) => probe.request(() => calls.advance(...args)),
    drop: (...args) => probe.request(() => calls.drop(...args)),
    open: (of, options) =>
      probe.request(async () => {
        const call = await calls.open(of, options)
        if (call === undefined) return undefined
        open.add(call)
        return tapCall(call, probe, open)
      }),
  }
}

function tapCall(call: OpenCall, probe: Probe, open: Set<Open>): OpenCall {
  const promote = call.promote?.bind(call)
  return overrideMembers(call, {
    ...(promote && {
      promote(id) {
        const branch = promote(id)
        open.delete(call)
        open.add(branch)
        void probe.reach('promoted') // the crash comes before the next message arrives
        return tapBranch(branch, probe, open)
      },
    }),
    commit: (deferred) =>
      probe.request(async () => {
        await probe.reach('committing-job')
        const result = await call.commit(deferred)
        open.delete(call)
        await probe.reach('committed-job')
        return result
      }),
    rollback: async () => {
      if (probe.isDead) return
      await call.rollback()
      open.delete(call)
    },
  })
}

function tapBranch(branch: OpenBranch<object>, probe: Probe, open: Set<Open>): OpenBranch<object> {
  const endReadOnly = branch.endReadOnly?.bind(branch)
  return overrideMembers(branch, {
    ...(endReadOnly && {
      endReadOnly: () =>
        probe.request(async () => {
          await probe.reach('ending-read-only')
          const result = await endReadOnly()
          if (result.kind !== 'written') open.delete(branch)
          await probe.reach('ended-read-only')
          return result
        }),
    }),
    prepare: (note) =>
      probe.request(async () => {
        await probe.reach('preparing')
        const result = await branch.prepare(note)
        open.delete(branch)
        await probe.reach('durable')
        return result
      }),
    commit: (note) =>
      probe.request(async () => {
        await probe.reach('committing')
        const result = await branch.commit(note)
        open.delete(branch)
        await probe.reach('committed')
        return result
      }),
    rollback: async () => {
      if (probe.isDead) return
      await branch.rollback()
      open.delete(branch)
    },
  })
}

/**
 * Returns `target` with some members replaced. All other members come from `target`, including those that its type does
 * not declare.
 */
export function overrideMembers<T extends object>(target: T, members: Partial<T>): T {
  return new Proxy(target, {
    get(_, name) {
      if (Object.hasOwn(members, name)) return Reflect.get(members, name)
      const member: unknown = Reflect.get(target, name, target)
      return typeof member === 'function' ? member.bind(target) : member
    },
  })
}
