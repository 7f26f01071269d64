import type { Transaction } from '@verdict/client'
import { receiveOperation } from '@verdict/protocol'
import type { Example } from './example.ts'
import { forwardedCall } from './forwarded-call.ts'
import type { Stage } from './stage.ts'
import { callExample } from './stand-ins.ts'

/** Makes the example's call in a transaction, or defers it. */
export function sendExample(test: Example, { participant, owner }: Stage, tx: Transaction): unknown {
  const { call, deferred, refusal, caller = participant } = test
  if (refusal !== undefined) return tx.on(participant)[receiveOperation]?.([forwardedCall(test, owner, tx.id)])
  if (deferred) return tx.after(participant)[call.operation]?.(call.input)
  return tx.on(caller)[caller === participant ? call.operation : callExample]?.(call.input)
}
