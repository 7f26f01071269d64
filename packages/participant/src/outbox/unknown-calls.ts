import { type CallKey, transactionOfCall } from '@verdict/protocol'
import type { OutboxContext } from './host.ts'

/** Limit on the operations that are reported. Their names come from callers. */
const maxReported = 100

/**
 * Reports deferred calls of operations that the instance does not have, each operation once. Such calls wait, since their transactions are committed, and no
 * instance tries them.
 */
export class UnknownCalls {
  readonly #context: Pick<OutboxContext, 'participant' | 'operations' | 'emit' | 'describeUnknown'>
  readonly #reported = new Set<string>()

  constructor(context: Pick<OutboxContext, 'participant' | 'operations' | 'emit' | 'describeUnknown'>) {
    this.#context = context
  }

  /** @param calls those of the participant itself */
  check(calls: readonly { readonly key: CallKey; readonly operation: string }[]): void {
    const { participant, operations, emit } = this.#context
    for (const { key, operation } of calls) {
      const isKnown = Object.hasOwn(operations, operation) || this.#reported.has(operation)
      if (isKnown || this.#reported.size >= maxReported) continue
      this.#reported.add(operation)
      const what = `${participant}.${operation}`
      const error = new Error(
        `${this.#context.describeUnknown(operation)} The call waits until such an instance is running.`,
      )
      emit({ kind: 'failed', id: transactionOfCall(key), call: key, what: `a deferred call of ${what}`, error })
    }
  }
}
