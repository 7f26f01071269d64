import {
  cutText,
  type GroupId,
  type InstanceFacts,
  maxLabelLength,
  maxStoreFindings,
  type StoreCondition,
  type StoreFinding,
} from '@verdict/protocol'
import { maxCountedCalls, type OtherCalls, reachField, version } from '@verdict/protocol/internal'
import { withTimeLimit } from '@verdict/runtime/internal'
import type { FailedAttempt, OutboxBacklog } from '../core/job-types.ts'
import type { InstanceContext } from '../instance/instance-context.ts'
import { FailingJobs } from './failing-jobs.ts'

/** How long a report waits for the store, so that a store that hangs does not delay an operator's command. */
const examineMs = 1_000

/** The shortest time between two examinations for the metrics, because each opens a connection to the store. */
const metricsPauseMs = 30_000

/** If an examination is late, the result of the previous one is reported for this long. The leader asks every 5 s. */
const lateResultMs = 7_000

/** Groups that learn of a planned stop. Any further group reports the service as not running. */
const maxGroups = 256

/** The state of an instance that its report includes. */
export interface InstanceState {
  /** How many branches are prepared here. */
  readonly prepared: number
  readonly open: number
  readonly calls: OutboxBacklog | undefined
  readonly orphansBeside: (group: GroupId) => InstanceFacts['orphans']
  /** A finding about the store that only the instance can make. */
  readonly finding?: StoreFinding | undefined
}

/** Describes an instance and its store to the leaders that request it, so that operators can see them. */
export class InstanceReporter {
  readonly #context: InstanceContext
  readonly #readState: () => InstanceState
  readonly #failingJobs = new FailingJobs()
  /** The groups that know of this instance. */
  readonly #groups = new Set<GroupId>()
  #isStopped = false
  #otherCalls: readonly OtherCalls[] = []
  /** Several groups may request a report at the same time. */
  #examining: Promise<Examined> | undefined
  /** The latest check of the store for the metrics. An instance that has started could use its store. */
  readonly #storeCheck: { atMs: number; isFailing: boolean; hasOldAnchor?: boolean }
  /** Without it, a database that is merely distant or busy would always count as not answering. */
  #previous: { readonly examined: Examined; readonly atMs: number } | undefined

  constructor(context: InstanceContext, readState: () => InstanceState) {
    this.#context = context
    this.#readState = readState
    this.#storeCheck = { atMs: context.world.clock.nowMs(), isFailing: false }
  }

  /** Notes a failed attempt of a job. */
  attemptFailed({ key, operation, code, attempt }: FailedAttempt): void {
    const { participant, world, recentBranches } = this.#context
    const message = `A deferred call has failed. Run \`verdict call show ${participant} ${key}\` to see the reason.`
    recentBranches.noteError(world.clock.nowMs(), { code, operation: operation.slice(0, maxLabelLength), message })
    this.#failingJobs.note(key, attempt)
  }

  onGroupSeen(group: GroupId): void {
    if (this.#groups.size < maxGroups) this.#groups.add(group)
  }

  /**
   * Reports that the instance has stopped as planned, unless it leaves a prepared branch behind, for which an instance
   * must run again.
   */
  reportPlannedStop(): void {
    if (this.#readState().prepared > 0) return
    for (const group of this.#groups)
      this.#context.publisher.describe(group, { version, prepared: 0, isStopping: true, hasStopped: true })
  }

  /** Drops the reports that are still waiting for the store. */
  stop(): void {
    this.#isStopped = true
  }

  /**
   * Returns the latest results for the metrics. A collection never waits for the store: it starts the check whose
   * result a later one gets.
   */
  failingChecks(): { readonly database: boolean; readonly nats: boolean; readonly anchors?: boolean } {
    const { world, isDraining } = this.#context
    if (world.clock.nowMs() - this.#storeCheck.atMs >= metricsPauseMs && !isDraining()) void this.#checkStore()
    const { hasOldAnchor } = this.#storeCheck
    const trouble = world.bus.lacking?.() ?? world.bus.trouble?.(Infinity)
    return {
      database: this.#storeCheck.isFailing || this.#context.storePause() !== undefined,
      nats: trouble !== undefined,
      ...(hasOldAnchor !== undefined && { anchors: hasOldAnchor }),
    }
  }

  /** The failed attempts of the worst job, as of the latest check. */
  get failingAttempts(): number {
    return this.#failingJobs.worst?.tries ?? 0
  }

  async #checkStore(): Promise<void> {
    this.#storeCheck.atMs = this.#context.world.clock.nowMs()
    const { condition, isUnexamined = false } = await this.#examine()
    // The series begins with the first old anchor, because most services never have one.
    if (condition?.hasOldAnchor || this.#storeCheck.hasOldAnchor)
      this.#storeCheck.hasOldAnchor = condition?.hasOldAnchor === true
    this.#storeCheck.isFailing =
      isUnexamined || (condition?.findings ?? []).some(({ severity }) => severity === 'error')
  }

  /** Sends a report to a group. Never rejects. */
  async report(group: GroupId): Promise<void> {
    const { facts, publisher, world, recentBranches, isDraining } = this.#context
    const examined = isDraining() ? undefined : await this.#examine()
    if (this.#isStopped) return
    const { prepared, open, calls, orphansBeside } = this.#readState()
    const orphans = orphansBeside(group)
    const pause = this.#context.pause()
    const schedules = this.#context.outbox.describeSchedules()
    const lacking = world.bus.lacking?.()
    const failing = isDraining() ? undefined : this.#failingJobs.worst
    const otherCalls = this.#otherCalls
      .filter((other) => other.group === group)
      .toSorted((one, other) => other.dueForMs - one.dueForMs)
      .slice(0, maxStoreFindings)
    publisher.describe(group, {
      version,
      prepared,
      open,
      ...recentBranches.read(world.clock.nowMs()),
      ...(isDraining() ? { isStopping: true } : examined),
      ...(world.process !== undefined && { process: cutText(world.process) }),
      ...(facts.store && { store: cutText(facts.store.text) }),
      ...(pause && { pause }),
      ...(schedules.length > 0 && { schedules }),
      ...(orphans && { orphans }),
      ...(examined && otherCalls.length > 0 && { otherCalls }),
      ...reachField(world.bus.reach?.()),
      ...(lacking !== undefined && { lacking: cutText(lacking) }),
      ...(calls && {
        calls: {
          failed: calls.failed,
          dueForMs: Math.round(calls.dueForMs),
          due: calls.due,
          ...(failing && { failing, retried: this.#failingJobs.count }),
          ...(calls.held && { held: calls.held }),
        },
      }),
    })
  }

  /** Returns the condition of the store, or a finding that the store could not be examined. */
  async #examine(): Promise<Examined> {
    const { world, resource, emit } = this.#context
    // A store that cannot examine itself shows at least that it answers.
    const examine = async (): Promise<StoreCondition> => {
      const condition = await (resource.examine?.() ?? resource.floors().then(() => ({ findings: [] })))
      const { finding } = this.#readState()
      return finding === undefined ? condition : { ...condition, findings: [finding, ...condition.findings] }
    }
    this.#examining ??= Promise.all([examine(), this.#checkJobs()])
      .then(([condition]) => {
        this.#previous = { examined: { condition: fitting(condition) }, atMs: world.clock.nowMs() }
        return this.#previous.examined
      })
      .catch((error: unknown) => {
        emit({ kind: 'failed', what: 'examining the store', error })
        return unexamined('The store could not be examined.', 'See the log of the service for the cause.')
      })
      .finally(() => {
        this.#examining = undefined
      })
    const examining = this.#examining
    return await withTimeLimit(
      world.clock,
      examineMs,
      () => examining,
      () => {
        const { examined = noAnswer, atMs = -Infinity } = this.#previous ?? {}
        return world.clock.nowMs() - atMs < lateResultMs ? examined : noAnswer
      },
    )
  }

  /** Never rejects. If the store fails, the last result stays, and the examination reports the cause. */
  async #checkJobs(): Promise<void> {
    const store = this.#context.facts.calls
    const backlog = this.#readState().calls
    if (store && backlog) await this.#failingJobs.check(store, backlog.heads).catch(() => undefined)
    if (store?.countOthers) this.#otherCalls = await store.countOthers(maxCountedCalls).catch(() => this.#otherCalls)
  }
}

type Examined = Pick<InstanceFacts, 'condition' | 'isUnexamined'>

function unexamined(what: string, cure: string): Examined {
  return { condition: { findings: [{ severity: 'warning', what, cure }] }, isUnexamined: true }
}

const noAnswer = unexamined(
  'The store has not answered within a second.',
  'Check that it is running, and whether it is overloaded.',
)

/** The condition with as many findings, and as much text, as a message takes. */
function fitting({ findings, old, advice, ...left }: StoreCondition): StoreCondition {
  const trimmed = findings
    .slice(0, maxStoreFindings)
    .map(({ what, cure, ...rest }) => ({ ...rest, what: cutText(what), cure: cutText(cure) }))
  return {
    ...left,
    ...(advice && { advice: cutText(advice) }),
    findings: trimmed,
    ...(old?.length && { old: old.slice(0, maxStoreFindings) }),
  }
}
