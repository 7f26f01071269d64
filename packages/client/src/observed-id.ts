import { inspect } from 'node:util'
import type { TransactionState } from './transaction-state.ts'

const source: unique symbol = Symbol('the transaction of this id')

interface Observed {
  readonly [source]: Pick<TransactionState, 'plan' | 'hasReadId'>
}

// All objects share these functions. V8 allocates an accessor in the old generation, so a closure would take the whole
// transaction there, and would also make every other access to the object slow.
const idProperty: PropertyDescriptor & ThisType<Observed> = {
  get() {
    this[source].hasReadId = true
    return this[source].plan.id
  },
  set(value: unknown) {
    const member = { value, writable: true, enumerable: true, configurable: true }
    Object.defineProperties(this, { id: member, [inspect.custom]: { value: undefined, configurable: true } })
  },
  enumerable: true,
  configurable: true,
}

const inspectProperty: PropertyDescriptor & ThisType<Observed> = {
  value() {
    const printed = { id: { value: this[source].plan.id, enumerable: true }, [inspect.custom]: { value: undefined } }
    return Object.create(Object.getPrototypeOf(this), { ...Object.getOwnPropertyDescriptors(this), ...printed })
  },
  configurable: true,
}

/**
 * Gives an object the `id` of a transaction, and sets `hasReadId` when code reads or copies it. Printing the object
 * does not count. The `id` can still be assigned.
 */
export function defineObservedId(target: object, state: Observed[typeof source]): void {
  Object.defineProperty(target, source, { value: state, configurable: true })
  Object.defineProperty(target, 'id', idProperty)
  Object.defineProperty(target, inspect.custom, inspectProperty)
}
