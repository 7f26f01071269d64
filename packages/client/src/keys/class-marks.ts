// A serializer such as class-transformer hides fields by an object's class, so a replay must have that class too. Its
// name is stored as one more field, whose value is undefined. JSON omits such a field, so a release that does not know
// it gives the same response as before, and no request body can contain one.
import { ClientError } from '../core/errors.ts'
import { describeClass, hasToJson, prototypesOf, SerializerRules } from './classes.ts'
import { hashOf } from './hash.ts'
import { readTemporal, restoreTemporal } from './temporal.ts'

const markPrefix = '(class) '

/** Marks a subclass without rules of its own. It does not inherit `@Exclude()` on a whole class. */
const subclassPrefix = 'extends '

/** A name this short is from a minifier, and may belong to another class in the next build. */
const maxMinifiedLength = 2

/** An instance with data as the names of its fields would add entries without end. */
const maxRemembered = 1_000

/** The classes that no registry can find by name, once this process has stored an instance of them. */
const remembered = new Map<string, object>()

/** Reading the rules scans all loaded modules, so they are read once for each class that is stored. */
const rulesByClass = new WeakMap<object, SerializerRules>()

/** Returns the rules as they were when an instance of this class was first stored. */
export function rulesFor(instance: object): SerializerRules {
  const prototype: object = Object.getPrototypeOf(instance) ?? Object.prototype
  return rulesByClass.getOrInsertComputed(prototype, () => new SerializerRules())
}

/** Whether a replay has the class of this object. If the rules are hidden, only a value such as a Decimal has none. */
export function keepsClass(value: object): boolean {
  if (prototypesOf(value).length === 0) return false
  const rules = rulesFor(value)
  if (rules.applyTo(value)) return true
  if (!rules.areHidden || !hasToJson(value)) return rules.areHidden
  const json = value.toJSON('')
  return typeof json === 'object' && json !== null // an invalid date of Day.js or Luxon has the JSON null
}

/** The prototypes of an object that its replay lacks. A subclass without rules cannot be found by its name. */
export function lostPrototypesOf(value: object): readonly object[] {
  const prototypes = prototypesOf(value)
  if (!keepsClass(value)) return prototypes
  const rules = rulesFor(value)
  return prototypes.slice(
    0,
    prototypes.findIndex((one) => rules.areHidden || rules.has(one)),
  )
}

/** Returns the stored form of a value of Temporal, or undefined for any other object. */
export function markTemporal(value: object): object | undefined {
  const temporal = readTemporal(value)
  return temporal && { [markPrefix + temporal.className]: undefined, from: temporal.from }
}

/**
 * Returns the field that marks the stored copy of an instance, or none if no serializer has rules for it.
 * @throws if a replay could not tell its class from another
 */
export function markOf(instance: object): Readonly<Record<string, undefined>> {
  const rules = rulesFor(instance)
  const prototype = prototypesOf(instance).find((one) => rules.areHidden || rules.has(one))
  if (prototype === undefined) return {}
  const { name } = prototype.constructor
  const prefix = prototype === Object.getPrototypeOf(instance) ? markPrefix : markPrefix + subclassPrefix
  if (rules.areHidden || name.length <= maxMinifiedLength) {
    const id = `${name} ${hashOf([String(prototype.constructor), Object.keys(instance)]).slice(0, 8)}`
    if (remembered.size < maxRemembered) remembered.set(id, prototype)
    return { [prefix + id]: undefined }
  }
  if (rules.named(name).length === 1) return { [prefix + name]: undefined }
  throw new Error(
    `It contains ${describeClass(instance)}, but several classes are named ${name}, so a replay could show the fields that @Exclude() hides. Return instanceToPlain(value).`,
  )
}

/**
 * Returns a decoded value with the classes of its marked objects.
 * @param known rules that were read earlier, which saves a scan of all modules
 * @throws ClientError `idempotency-key-committed` if this process lacks one of the classes
 */
export function restoreClasses(decoded: unknown, known?: SerializerRules): unknown {
  let rules = known
  const restore = (value: unknown): unknown => {
    if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return value
    if (value instanceof Set) return new Set(Array.from(value, restore))
    if (value instanceof Map) return new Map(Array.from(value, ([name, part]) => [name, restore(part)]))
    for (const [name, part] of Object.entries(value)) Reflect.set(value, name, restore(part))
    const mark = Object.keys(value).find(
      (name) => name.startsWith(markPrefix) && Reflect.get(value, name) === undefined,
    )
    if (mark === undefined) return value
    const isSubclass = mark.startsWith(markPrefix + subclassPrefix)
    const id = mark.slice(markPrefix.length + (isSubclass ? subclassPrefix.length : 0))
    const temporal = restoreTemporal(id, Reflect.get(value, 'from'))
    if (temporal !== undefined) return temporal
    rules ??= new SerializerRules()
    const [prototype, other] = remembered.has(id) ? [remembered.get(id)] : rules.named(id)
    if (prototype === undefined || other !== undefined)
      throw new ClientError(
        'idempotency-key-committed',
        `The request with this idempotency key has committed before, but its value cannot be replayed, because this process cannot find the class ${id}. Return plain data from the callback, such as instanceToPlain(value).`,
      )
    Reflect.deleteProperty(value, mark)
    return Object.setPrototypeOf(value, isSubclass ? subclassOf(prototype) : prototype)
  }
  return restore(decoded)
}

/** Returns the prototype of a new, empty subclass. */
function subclassOf(prototype: object): object {
  return class extends (prototype.constructor as new () => object) {}.prototype
}
