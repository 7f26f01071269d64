import type { ParticipantName } from '@verdict/protocol'
import type { Resource, ResourceContext, ResourceFacts } from '../contract/resource.ts'
import { ParticipantError } from '../core/errors.ts'

/** A resource that instances of this process use. */
interface Use {
  readonly participant: ParticipantName
  readonly facts: Promise<ResourceFacts>
  /**
   * The number of instances that use the resource. After a hot reload, the old instance may still be ending its
   * branches.
   */
  instances: number
  /** Set once the last instance has stopped using it. */
  stopped?: Promise<void>
}

const uses = new WeakMap<Resource<object>, Use>()

/**
 * Starts a resource for an instance, unless another instance of the same participant has already started it.
 *
 * A resource can serve only one participant, because it names prepared branches after that participant. If a branch
 * were prepared under another participant's name, that participant would ask the group about it. The group would not
 * know such a branch, so it would be rolled back even though the transaction had committed.
 * @throws ParticipantError `already-serving` if another participant uses the resource
 */
export async function startResource(resource: Resource<object>, context: ResourceContext): Promise<ResourceFacts> {
  const { participant } = context
  const before = uses.get(resource)
  if (before?.stopped !== undefined) {
    await before.stopped.catch(() => undefined) // reported by the instance that stopped it
    return startResource(resource, context)
  }
  if (before !== undefined && before.participant !== participant)
    throw alreadyServingError(participant, before.participant)
  const use = before ?? { participant, facts: resource.start(context), instances: 0 }
  uses.set(resource, use)
  use.instances += 1
  try {
    return await use.facts
  } catch (error) {
    if (uses.get(resource) === use) uses.delete(resource) // so that it can be started again
    throw error
  }
}

/**
 * Starts a resource and stops it again, to find mistakes in its configuration while NATS is unreachable. If the
 * resource must ask a group before creating its journal, the journal is not created yet.
 * @param meanwhile runs while the resource is started, unless its journal is postponed
 * @throws any error of the resource's `start`, or of `meanwhile`
 */
export async function checkResource(
  resource: Resource<object>,
  participant: ParticipantName,
  meanwhile?: () => Promise<void>,
): Promise<void> {
  const postponed = new Error('The journal is created once NATS is reachable.')
  try {
    await startResource(resource, { participant, isStoreRemembered: () => Promise.reject(postponed) })
  } catch (error) {
    if (error === postponed) return
    throw error
  }
  try {
    await meanwhile?.()
  } finally {
    await stopResource(resource)
  }
}

/** Stops a resource when the last instance stops using it. */
export async function stopResource(resource: Resource<object>): Promise<void> {
  const use = uses.get(resource)
  if (use === undefined) return
  use.instances -= 1
  if (use.instances > 0) return
  use.stopped = resource.stop().finally(() => uses.delete(resource))
  await use.stopped
}

function alreadyServingError(participant: ParticipantName, other: ParticipantName): ParticipantError {
  return new ParticipantError(
    'already-serving',
    `${participant} was given the resource that ${other} already uses in this process. A resource can belong to only one participant, because after a crash the other participant would roll back its committed branches. Give ${participant} a separate resource. If both use the same database, call postgres({ … }) once for each.`,
  )
}
