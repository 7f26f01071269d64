import {
  cutText,
  decodePacket,
  encodePacket,
  type GroupId,
  type InstanceId,
  type KnownStore,
  type Message,
  type ParticipantName,
  parseGroupId,
  type Recall,
  type Recalled,
  type Standing,
  type Subjects,
  WireError,
} from '@verdict/protocol'
import type { Subscription, World } from '@verdict/runtime'
import { ParticipantError } from '../core/errors.ts'
import { fingerprintOf, makeInstanceId } from '../core/instance-id.ts'
import type { StoreIdentity } from '../core/row.ts'

/** How long a starting instance waits for a reply. A leader may need a flush of its group for it. An instance that is slower hangs. */
const answerMs = 1_000

/** Two instances that subscribed within this time of each other may have missed each other's request. */
const newlyMs = 10_000

const lossOfTables =
  'Dropping the tables deletes the waiting deferred calls and the record of which transactions committed: docs/guides/libraries.md#schema-tools.'

export interface StoreCheckPorts {
  readonly participant: ParticipantName
  readonly instance: InstanceId
  readonly subjects: Subjects
  readonly world: World
  readonly store: StoreIdentity
}

type Listener = Pick<Standing, 'instance' | 'listens'>

/**
 * Whether this one of two instances on different stores has to stop: the one that started later. Both come to the same result. If both have
 * just started, their ids decide.
 */
export function mustStop(self: Listener, other: Listener): boolean {
  if (other.listens === 'not-yet') return false
  if (self.listens === 'not-yet') return true
  if (self.listens === 'newly' && other.listens === 'newly') return self.instance > other.instance
  return self.listens === 'newly'
}

/**
 * Checks that a participant uses one store (rule R9). A one-phase commit is decided by a row, which an instance on another store would not
 * find. And each instance has to be able to end the prepared branches of the others.
 *
 * An instance asks the others before it takes calls, and answers those that start later. It also asks the groups which store they have
 * recorded, since it may be the only instance: at its start, and again each new leader, since a group may have been down at the start.
 */
export class StoreCheck {
  readonly #ports: StoreCheckPorts
  /** The request to the groups. Undefined for a store without a lasting identity. */
  readonly #recall: Recall | undefined
  readonly #replies: Subscription
  #requests: Subscription | undefined
  #listensSinceMs: number | undefined
  #awaited: { readonly reply: Message['type']; readonly resolve: () => void } | undefined
  /** The last term of each group whose leader was asked. */
  readonly #terms = new Map<GroupId, number>()
  #conflict: ParticipantError | undefined
  #onConflict: (conflict: ParticipantError) => void = () => {}
  /** The groups that have replied. */
  readonly #repliedGroups = new Map<GroupId, Recalled>()
  #onGroup: (reply: Recalled) => void = (reply) => this.#repliedGroups.set(reply.group, reply)

  /**
   * @throws ParticipantError `other-store`, `other-role` if a running instance uses another store or works as another role, or a group has
   * recorded another store
   */
  static async start(ports: StoreCheckPorts): Promise<StoreCheck> {
    const check = new StoreCheck(ports)
    try {
      await check.#queryInstances()
      if (check.#recall !== undefined) await check.#requestAndWait(check.#groups, check.#recall, 'recalled')
      return check
    } catch (error) {
      check.stop()
      throw error
    }
  }

  private constructor(ports: StoreCheckPorts) {
    const { subjects, participant, instance, world, store } = ports
    const { lineage, endsWithProcess, text } = store
    this.#ports = ports
    if (lineage !== undefined && !endsWithProcess)
      this.#recall = { type: 'recall', instance, store: { mark: fingerprintOf(lineage), text: cutText(text) } }
    this.#replies = world.bus.subscribe(subjects.standingInstance(participant, instance), ({ payload }) => {
      this.#received(payload)
    })
  }

  /** Calls `listener` if a conflict is found later, while this instance runs. The instance then has to stop. */
  onConflict(listener: (conflict: ParticipantError) => void): void {
    this.#onConflict = listener
    if (this.#conflict !== undefined) listener(this.#conflict)
  }

  /** Calls `listener` for each group that has replied, or replies later. */
  onGroup(listener: (reply: Recalled) => void): void {
    this.#onGroup = listener
    for (const reply of this.#repliedGroups.values()) listener(reply)
  }

  /** Asks the new leader of a group. */
  announced(group: GroupId, term: number): void {
    if ((this.#terms.get(group) ?? 0) >= term) return
    this.#terms.set(group, term)
    this.queryGroups()
  }

  /** Asks all groups again. An idle group sends nothing by itself, so an instance that has missed its reply would never learn of it. */
  queryGroups(): void {
    if (this.#recall !== undefined) this.#request(this.#groups, this.#recall)
  }

  /** Stops answering, since the next instance may use another store. Idempotent. */
  stop(): void {
    this.#replies.unsubscribe()
    this.#requests?.unsubscribe()
  }

  get #groups(): string {
    return this.#ports.subjects.recall(this.#ports.participant)
  }

  async #queryInstances(): Promise<void> {
    const { subjects, participant, world } = this.#ports
    const all = subjects.standing(participant)
    await this.#requestAndWait(all, this.#standing(), 'standing')
    // Instances that ask at this moment may have missed each other. From here on one of two receives the other's message.
    this.#requests = world.bus.subscribe(all, ({ payload }) => this.#answerInstance(payload))
    this.#listensSinceMs = world.clock.nowMs()
    await world.bus.flush()
    this.#send(all)
    await world.bus.flush()
    this.#check()
  }

  /**
   * Sends a request, and resolves with the first reply, or if there is nothing to reply.
   * @throws the conflict that was found, if any
   */
  async #requestAndWait(subject: string, message: Message, reply: Message['type']): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = this.#ports.world.clock.after(answerMs, resolve)
    this.#awaited = { reply, resolve }
    this.#request(subject, message)
    await promise
    timer.cancel()
    this.#check()
  }

  #check(): void {
    if (this.#conflict !== undefined) throw this.#conflict
  }

  #request(subject: string, message: Message): void {
    const { subjects, participant, instance, world } = this.#ports
    const awaited = this.#awaited // a late reply must not end a later request
    world.bus.publish(subject, encodePacket({ request: 0, message }), {
      replyTo: subjects.standingInstance(participant, instance),
      onNoResponders: () => awaited?.resolve(),
    })
  }

  #answerInstance(payload: Uint8Array): void {
    const { subjects, participant, instance } = this.#ports
    const message = this.#received(payload)
    if (message?.type === 'standing' && message.instance !== instance)
      this.#send(subjects.standingInstance(participant, message.instance))
  }

  /** Compares this store with that of another instance, or with the one that a group has recorded. The first conflict counts. */
  #received(payload: Uint8Array): Message | undefined {
    const message = readMessage(payload)
    if (message?.type === 'recalled') this.#onGroup(message)
    const conflict = message && this.#conflictIn(message)
    if (conflict !== undefined && this.#conflict === undefined) {
      this.#conflict = conflict
      this.#onConflict(conflict)
    }
    if (message?.type === this.#awaited?.reply) this.#awaited?.resolve()
    return message
  }

  #conflictIn(message: Message): ParticipantError | undefined {
    if (message.type === 'standing')
      return mustStop(this.#listener(), message) ? this.#conflictWith(message) : undefined
    if (message.type !== 'recalled' || message.other === undefined || this.#recall === undefined) return undefined
    return movedError(this.#ports.participant, message.group, message.other, this.#recall.store)
  }

  /** Why the two instances must not run at the same time. Undefined if they may. */
  #conflictWith({ instance, place, store, owner }: Standing): ParticipantError | undefined {
    const { participant, store: ownStore } = this.#ports
    if (place !== cutText(ownStore.place) && store === cutText(ownStore.text))
      return new ParticipantError(
        'other-store',
        `${participant} already uses another store: its instance ${instance} started on ${store} before that store was replaced, or before Verdict's tables in it were dropped. ${lossOfTables} Stop all instances, then start them again. If they use different stores with the same address, correct the address.`,
      )
    if (place !== cutText(ownStore.place))
      return new ParticipantError(
        'other-store',
        `${participant} already uses another store: its instance ${instance} uses ${store}, but this instance uses ${ownStore.text}. All instances of a participant must share one store. Correct the address of the store, or give this service a unique name. To move to another store, stop all instances first.`,
      )
    // An instance of an earlier version does not send its role.
    if (owner === undefined || ownStore.owner === undefined || owner === cutText(ownStore.owner)) return undefined
    return new ParticipantError(
      'other-role',
      `${participant} already runs as ${owner} at its instance ${instance}, but this instance runs as ${ownStore.owner}. Neither role may finish what the other has prepared, so if one instance stopped, part of a committed transaction would stay locked. Make both logins act as one role that they are members of: run ALTER ROLE … SET role = … for each login, or add ?options=-c%20role%3D… to connectionString.`,
    )
  }

  #send(subject: string): void {
    this.#ports.world.bus.publish(subject, encodePacket({ request: 0, message: this.#standing() }))
  }

  #standing(): Standing {
    const { place, text, owner } = this.#ports.store
    const identity = {
      place: cutText(place),
      store: cutText(text),
      ...(owner !== undefined && { owner: cutText(owner) }),
    }
    return { type: 'standing', ...this.#listener(), ...identity }
  }

  #listener(): Listener {
    const { instance, world } = this.#ports
    const sinceMs = this.#listensSinceMs
    if (sinceMs === undefined) return { instance, listens: 'not-yet' }
    return { instance, listens: world.clock.nowMs() - sinceMs < newlyMs ? 'newly' : 'long' }
  }
}

function movedError(participant: string, group: GroupId, other: KnownStore, { text }: KnownStore): ParticipantError {
  const { name } = parseGroupId(group)
  const found =
    other.text === text
      ? `${text} is no longer the same store: it was replaced, or Verdict's tables in it were dropped. ${lossOfTables} If it is the wrong store, correct its address. If you accept the loss`
      : `it used ${other.text}, and now uses ${text}. Correct the address of the store. If ${participant} has moved permanently`
  return new ParticipantError(
    'other-store',
    `${participant} previously used another store, according to the group ${name}: ${found}, run this command and start the service again: verdict store moved ${participant} --group ${name} --by NAME --because TEXT --yes`,
  )
}

/** Returns undefined for a message that is damaged, or of a later version. It must not keep an instance from starting. */
function readMessage(payload: Uint8Array): Message | undefined {
  try {
    return decodePacket(payload).message
  } catch (error) {
    if (error instanceof WireError) return undefined
    throw error
  }
}

/** Asks whether a group remembers this store for a participant, without making it remember one. False if no group replies in time. */
export async function isStoreRemembered(
  { world, subjects, participant }: Pick<StoreCheckPorts, 'world' | 'subjects' | 'participant'>,
  { lineage, text }: { readonly lineage: string; readonly text: string },
): Promise<boolean> {
  const instance = makeInstanceId(world.random.bytes(12), undefined)
  const replyTo = subjects.standingInstance(participant, instance)
  const { promise, resolve } = Promise.withResolvers<boolean>()
  const replies = world.bus.subscribe(replyTo, ({ payload }) => {
    const reply = readMessage(payload)
    if (reply?.type === 'recalled') resolve(reply.isRemembered === true)
  })
  const timer = world.clock.after(answerMs, () => resolve(false))
  try {
    const message: Recall = {
      type: 'recall',
      instance,
      store: { mark: fingerprintOf(lineage), text: cutText(text) },
      onlyAsks: true,
    }
    world.bus.publish(subjects.recall(participant), encodePacket({ request: 0, message }), {
      replyTo,
      onNoResponders: () => resolve(false),
    })
    return await promise
  } finally {
    timer.cancel()
    replies.unsubscribe()
  }
}
