import { cutText, type GroupId, maxStoreFindings, type StoreCondition } from '@verdict/protocol'
import type { CallBacklog } from '../core/job-types.ts'
import { version } from '../telemetry/version.ts'
import type { InstanceContext } from './instance-context.ts'

/** How long a report waits for the store, so that a store that hangs does not delay an operator's command. */
const examineMs = 1_000

/** The state of an instance that its report includes. */
export interface InstanceState {
  /** How many branches are prepared here. */
  readonly prepared: number
  readonly calls: CallBacklog | undefined
}

/** Describes an instance and its store to the leaders that request it, so that operators can see them. */
export class InstanceReporter {
  readonly #context: InstanceContext
  readonly #readState: () => InstanceState
  /** Several groups may request a report at the same time. */
  #examining: Promise<StoreCondition> | undefined

  constructor(context: InstanceContext, readState: () => InstanceState) {
    this.#context = context
    this.#readState = readState
  }

  /** Sends a report to a group. Never rejects. */
  async report(group: GroupId): Promise<void> {
    const { facts, publisher, resource, isDraining } = this.#context
    const condition = resource.examine && (await this.#examine(resource.examine.bind(resource)))
    if (isDraining()) return
    const { prepared, calls } = this.#readState()
    publisher.describe(group, {
      version,
      prepared,
      ...(facts.store && { store: cutText(facts.store.text) }),
      ...(condition && { condition }),
      ...(calls && { calls: { failed: calls.failed, dueForMs: Math.round(calls.dueForMs) } }),
    })
  }

  /** Returns the condition of the store, or a finding that the store could not be examined. */
  async #examine(examine: () => Promise<StoreCondition>): Promise<StoreCondition> {
    const { world, emit } = this.#context
    this.#examining ??= examine()
      .then(fitting)
      .catch((error: unknown) => {
        emit({ kind: 'failed', what: 'examining the store', error })
        return unexamined('The store could not be examined.', 'See the log of the service for the cause.')
      })
      .finally(() => {
        this.#examining = undefined
      })
    const { promise: late, resolve } = Promise.withResolvers<StoreCondition>()
    const timer = world.clock.after(examineMs, () => {
      resolve(
        unexamined(
          'The store has not answered within a second.',
          'Check that it is running, and whether it is overloaded.',
        ),
      )
    })
    const condition = await Promise.race([this.#examining, late])
    timer.cancel()
    return condition
  }
}

function unexamined(what: string, cure: string): StoreCondition {
  return { findings: [{ severity: 'warning', what, cure }] }
}

/** The condition with as many findings, and as much text, as a message takes. */
function fitting({ findings, old, ...left }: StoreCondition): StoreCondition {
  const trimmed = findings
    .slice(0, maxStoreFindings)
    .map(({ severity, what, cure }) => ({ severity, what: cutText(what), cure: cutText(cure) }))
  return { ...left, findings: trimmed, ...(old?.length && { old: old.slice(0, maxStoreFindings) }) }
}
