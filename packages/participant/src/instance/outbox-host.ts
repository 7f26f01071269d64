import type { OwnerName } from '@verdict/protocol'
import type { OutboxHost } from '../outbox/outbox.ts'
import { type AdmissionQueue, type Admittable, lockTimeoutFor } from './admission-queue.ts'
import { findOperation, unknownOperation } from './find-operation.ts'
import type { InstanceContext } from './instance-context.ts'
import { tryOperation } from './run-operation.ts'

/** Gives the outbox what it needs of an instance. */
export function outboxHost(context: InstanceContext, admission: AdmissionQueue<Admittable>): OutboxHost {
  const { participant, operations, facts, world, settings, instrumentation, emit, threw, changed } = context
  return {
    ...{ participant, operations, facts, world, settings, instrumentation, emit, threw, changed },
    async admit(budgetMs) {
      const slot: Admittable = { owner: participant as string as OwnerName }
      const isAdmitted = admission.refusal(slot.owner) === undefined && (await admission.admit(slot, budgetMs))
      return isAdmitted ? () => admission.release(slot) : undefined
    },
    lockTimeoutFor: (budgetMs) => lockTimeoutFor(context, budgetMs, budgetMs),
    checkOperation: (operation) => findOperation(context, `${participant}.${operation.name}`, operation),
    describeUnknown: (name) => unknownOperation(`${participant}.${name}`, name, Object.keys(operations)),
    runOperation: (run) => tryOperation(context, run),
    replyToOperator: (group, reply) => context.publisher.callEnded(group, reply),
  }
}
