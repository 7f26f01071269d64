import { decodePayload, type Payload, type TransactionId } from '@verdict/protocol'
import { transactionOfCall } from '@verdict/protocol/internal'
import { countedCall, type NumberedCall } from './bank.ts'
import { InvariantError } from './invariant-error.ts'
import type { System } from './system.ts'

/**
 * Each deferred call of a committed transaction came to one end, wherever it was passed on to: it was made, or undone
 * after a refusal, or an operator has discarded it. None of another transaction was made (rules R29 to R31, R34). A
 * store that went back in time repeats calls that it had passed on. It loses calls only together with the branch that
 * brought them.
 */
export function checkDeferredCalls(
  { banks, clients, losses, callOperator }: Pick<System, 'banks' | 'clients' | 'losses' | 'callOperator'>,
  outcomeOf: (id: TransactionId) => string | undefined,
): void {
  const names = banks.map(({ name }) => name)
  const repeats = names.some((name) => losses.timesWentBack(name) > 0 || losses.hadOf(name, names))
  const ends = new Map<string, number>()
  const note = (id: TransactionId, n: number, count: number): void => {
    const call = `${id} ${n}`
    ends.set(call, (ends.get(call) ?? 0) + count)
    const outcome = outcomeOf(id)
    if (outcome !== 'committed' && !names.some((name) => losses.had(name, id)))
      throw new InvariantError(`a deferred call of ${id} was made, whose outcome is ${outcome}`)
    if ((ends.get(call) ?? 0) > 1 && !repeats)
      throw new InvariantError(`the deferred call ${n} of ${id} came to ${ends.get(call)} ends`)
  }
  for (const { database } of banks) {
    for (const [key, count] of database.values()) for (const { id, n } of countedCall(key)) note(id, n, Number(count))
    for (const { key, state, input } of database.deferredCalls()) {
      if (state !== 'discarded') continue
      if (input.length > 0) throw new InvariantError(`the discarded call ${key} still has its input`)
      const deleted = callOperator?.inputs.get(key)
      if (deleted === undefined) throw new InvariantError(`the call ${key} was discarded, but not by the operator`)
      for (const n of numbersIn(deleted)) note(transactionOfCall(key), n, 1)
    }
  }
  for (const { client, id, outcome, deferred = [] } of clients.flatMap(({ results }) => results)) {
    if (outcome !== 'committed') continue
    for (const { n, storingBank, to, undoneAt = to } of deferred) {
      const isLost =
        losses.had(storingBank, id) || [storingBank, to, undoneAt].some((name) => losses.hadOf(name, names))
      if (!ends.has(`${id} ${n}`) && !isLost)
        throw new InvariantError(`${client} got committed of ${id}, and its deferred call ${n} came to no end`)
    }
  }
}

/** The calls that are gone with a discarded one: itself, or those that it was to defer. */
function numbersIn(input: Payload): readonly number[] {
  const { n, calls } = decodePayload(input, 'The input of a deferred call') as {
    readonly n?: number
    readonly calls?: readonly NumberedCall[]
  }
  return n === undefined ? (calls ?? []).map((call) => call.n) : [n]
}
