import {
  type GroupId,
  groupOf,
  maxIdsPerMessage,
  type Outcome,
  type Recalled,
  type SweptRow,
  subjects,
  type TransactionId,
} from '@verdict/protocol'
import { messageOf } from '@verdict/protocol/internal'
import { sleep } from '@verdict/runtime/internal'
import type { HeldRow, ResourceFacts } from '../contract/resource.ts'
import { ParticipantError } from '../core/errors.ts'
import { readGroup } from '../core/inbound.ts'
import { makeInstanceId } from '../core/instance-id.ts'
import { actionFor, type GroupAnswer, groupAnswerOf } from '../core/outcome-action.ts'
import { defaultSettings } from '../core/settings.ts'
import { errorOf } from '../core/store-differences.ts'
import type { InstanceOptions } from './instance.ts'
import { Publisher } from './publisher.ts'
import { askAboutStore, StoreCheck } from './store-check.ts'

/** The most prepared transactions that PostgreSQL allows. */
const maxBranches = 262_143
const roundMs = 250

interface RecoveryOptions extends Pick<InstanceOptions, 'participant' | 'resource' | 'namespace' | 'world'> {
  readonly group: GroupId
  /** How long to wait for the group's first reply, and how long for outcomes. */
  readonly waitMs: number
}

/** What has become of a branch. It may still hold locks if it is `left` or `waiting`. */
export interface RecoveredBranch {
  readonly id: TransactionId
  readonly result: Outcome | 'gone' | 'left' | 'waiting' | 'missing'
  readonly note?: string
}

/**
 * Applies a group's outcomes to the branches that are prepared in a started resource now (rules R6, R8). Unlike an
 * instance, it reads only the answers to its own inquiries, so it takes no work. Unsettled commits that the store
 * lacks are returned as `missing`.
 *
 * It sends the group neither acknowledgements nor hazards, because the store may be a physical copy. A copy has the
 * identity and even the history of its original, which may still hold the branch and need the outcome.
 * @throws ParticipantError `other-store` unless the group confirms that the store is the participant's (rule R9)
 */
export async function recoverBranches(
  options: RecoveryOptions,
  { store, durability }: ResourceFacts,
): Promise<readonly RecoveredBranch[]> {
  const { participant, resource, namespace, world, group, waitMs } = options
  if (store?.lineage === undefined) throw new Error('broken invariant: a store that is recovered has a lineage')
  // Without the role, which matters only for preparing, so that no running instance finds a difference.
  const identity = { place: store.place, lineage: store.lineage, text: store.text }
  const instance = makeInstanceId(world.random.bytes(12), store)
  const ports = { participant, instance, subjects: subjects(namespace), world, store: identity, resource }
  // This comes first, because the check of an instance makes a group record a store that it does not know.
  const commits: SweptRow[] = []
  for (let commitsAfter: string | undefined = ''; commitsAfter !== undefined;) {
    const reply: Recalled | undefined = await askAboutStore(ports, identity, options, { commitsAfter })
    if (!reply?.isRemembered)
      throw new ParticipantError(
        'other-store',
        `The group ${group} has not confirmed that ${participant} uses ${store.text}. Nothing was changed. Check the name of the service and the address of its database. With \`verdict dev\`, which records no databases, start the service instead.`,
      )
    commits.push(...(reply.commits ?? []))
    commitsAfter = reply.next
  }
  const check = await StoreCheck.start(ports)
  await requireAcceptance(check, options).finally(() => check.stop())

  const rows = await resource.inDoubt(0, maxBranches)
  const results = new Map(rows.map(({ id }) => [id, beforeAnswer(id, group)]))
  const waiting = (): HeldRow[] => rows.filter(({ id }) => results.get(id)?.result === 'waiting')
  // A running instance finishes its young branches itself, and then starts their callbacks.
  if (check.hasSeenPeer && waiting().length > 0) await sleep(world.clock, defaultSettings.inquireAfterMs)

  const publisher = new Publisher(world.bus, ports.subjects, { participant, instance, durability }, () => {}, {
    leaving() {},
  })
  const answers = new Map<TransactionId, GroupAnswer | undefined>()
  const replies = world.bus.subscribe(ports.subjects.controlInstance(group, participant, instance), (message) => {
    const inbound = readGroup({ namespace, participant, instance }, message)
    if (inbound.kind !== 'inquiry-answer') return
    for (const answer of inbound.message.answers) answers.set(answer.id, groupAnswerOf(answer))
  })
  try {
    for (const endMs = world.clock.nowMs() + waitMs; waiting().length > 0 && world.clock.nowMs() < endMs;) {
      const held = waiting().map(({ id, digest, token }) => ({ id, digest, token }))
      while (held.length > 0) publisher.inquire({ group, branches: held.splice(0, maxIdsPerMessage) })
      await sleep(world.clock, roundMs)
      for (const { id } of waiting()) {
        const answer = answers.get(id)
        if (answer !== undefined) results.set(id, await apply(options, id, answer).catch(failed(id)))
      }
    }
    for (const commit of commits.filter(({ id }) => !results.has(id))) {
      const difference = await compare(options, commit).catch(failed(commit.id))
      if (difference !== undefined) results.set(commit.id, difference)
    }
    return [...results.values()]
  } finally {
    replies.unsubscribe()
  }
}

function failed(id: TransactionId): (error: unknown) => RecoveredBranch {
  return (error) => ({ id, result: 'waiting', note: messageOf(error) })
}

async function compare({ resource }: RecoveryOptions, { id, ...key }: SweptRow): Promise<RecoveredBranch | undefined> {
  const isMissing = actionFor(await resource.look(id), { kind: 'committed', ...key }).kind === 'hazard'
  return isMissing ? { id, result: 'missing', note: 'It is committed, but not in this database.' } : undefined
}

/** Waits for the reply that shows whether the store was left. An instance starts without it, but keeps checking. */
async function requireAcceptance(check: StoreCheck, { world, group, waitMs }: RecoveryOptions): Promise<void> {
  const replied = new Set<GroupId>()
  check.onGroup((reply) => replied.add(reply.group))
  for (const endMs = world.clock.nowMs() + waitMs; !replied.has(group); await sleep(world.clock, roundMs)) {
    if (world.clock.nowMs() >= endMs)
      throw new ParticipantError(
        'other-store',
        `The group ${group} has not confirmed the database in time. Nothing was changed. Run the command again.`,
      )
    check.queryGroups()
  }
  if (check.difference !== undefined) throw errorOf(check.difference)
}

function beforeAnswer(id: TransactionId, group: GroupId): RecoveredBranch {
  return groupOf(id) === group
    ? { id, result: 'waiting', note: 'The group has not sent an outcome.' }
    : { id, result: 'left', note: `It belongs to another group, ${groupOf(id)}.` }
}

/** Makes one attempt to apply an answer, by the same table as `PhaseTwo`. It rejects if it should be repeated. */
async function apply({ resource }: RecoveryOptions, id: TransactionId, answer: GroupAnswer): Promise<RecoveredBranch> {
  const row = await resource.look(id)
  const action = actionFor(row, answer)
  let busy = new Error('Another session is working on the branch.')
  if (action.kind === 'later') throw busy
  if (action.kind === 'hazard') return { id, result: 'left', note: `It contradicts the outcome: ${action.hazard}.` }
  if (action.kind === 'quarantine')
    return { id, result: 'left', note: 'It may have committed: docs/operate/runbooks/quarantined.md.' }
  if (action.kind === 'ignore' || action.kind === 'tombstone')
    return { id, result: row.state === 'prepared' ? 'left' : 'gone' }
  if (action.kind === 'finish') {
    const { branch, ending } = action
    const key = { id, digest: branch.digest, token: branch.token }
    const finished = await resource.finish(key, ending === 'released' ? 'aborted' : ending, (error) => {
      busy = error
    })
    if (finished !== 'done') throw busy
  }
  return { id, result: answer.kind === 'committed' ? 'committed' : 'aborted' }
}
