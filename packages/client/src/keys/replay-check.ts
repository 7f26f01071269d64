// A stored copy can lack something that the first response was made from. Where that is possible, these checks
// serialize both the original and its replay, and refuse the value only if the results differ.
import { isDeepStrictEqual, types } from 'node:util'
import { decodePayload, encodePayload } from '@verdict/protocol'
import { hasPrivateFields } from '@verdict/protocol/internal'
import { hasCustomJson, isBuiltIn } from './built-ins.ts'
import { keepsClass, lostPrototypesOf, restoreClasses, rulesFor } from './class-marks.ts'
import { describeClass, hasToJson, orElse, prototypesOf } from './classes.ts'
import { asJson, fitsPayload } from './json.ts'
import { readTemporal } from './temporal.ts'

/** One way to turn a value into a response. It returns `failed` instead of throwing. */
type Respond = (value: unknown) => unknown

const failed = Symbol('failed')

/**
 * Returns the copy of an instance. If its replay would lack `toJSON`, the result of that method may be stored instead.
 * @throws if an instance gets its class back, but the code of that class would give another response in a replay
 */
export function chooseCopyOfInstance(instance: object, copy: object, copyJson: () => unknown): unknown {
  if (!keepsClass(instance) || !runsCode(instance)) return copy
  if (partsOf(instance).every(isCopiedExactly) || respondsAlike(instance, copy)) return copy
  const losesToJson = lostPrototypesOf(instance).some((prototype) => Object.hasOwn(prototype, 'toJSON'))
  if (losesToJson && rulesFor(instance).serializers.length > 0) {
    const json = copyJson()
    if (respondsAlike(instance, json)) return json
  }
  throw new Error(
    `It contains ${describeClass(instance)} whose toJSON, @Transform() or getter uses something that a replay lacks, such as a Decimal, a private field, or a method of a subclass that has no decorator of its own. Return what your response shows, such as instanceToPlain(value) with the options of your route.`,
  )
}

/**
 * A serializer ignores `toJSON`, so that method may copy fields which the first response has hidden.
 * @param harmless the objects in which earlier calls have found no hidden fields. The rows of an ORM share thousands.
 * @throws if an object is stored as its JSON, has an instance with hidden fields, and would give another response
 */
export function checkCopyOfJson(value: object, copy: unknown, harmless: Set<object>): void {
  if (rulesFor(value).serializers.length === 0) return
  const parts = partsOf(value, harmless)
  const hiding = parts.find(hidesFields)
  if (hiding === undefined) for (const part of parts) harmless.add(part)
  if (hiding === undefined || respondsAlike(value, copy)) return
  throw new Error(
    `It contains ${describeClass(value)} whose toJSON could show the hidden fields of ${describeClass(hiding)}. Return what your response shows, such as instanceToPlain(value).`,
  )
}

/** Whether a response may run the application's code: `toJSON`, `@Transform()`, or an exposed getter or method. */
function runsCode(instance: object): boolean {
  const rules = rulesFor(instance)
  const isCode = (name: string): boolean =>
    Object.hasOwn(instance, name) ? typeof Reflect.get(instance, name) === 'function' : name in instance
  return hasToJson(instance) || rules.transforms(instance) || rules.exposedIn(instance).some(isCode)
}

/** Whether the copy of an object has all its fields and methods. The objects in those fields are not examined. */
function isCopiedExactly(part: object): boolean {
  if (!fitsPayload(part) || !contentsOf(part).every(fitsPayload)) return false
  if (isBuiltIn(part)) return !hasCustomJson(part)
  if (readTemporal(part) !== undefined) return true
  const losesMethods = lostPrototypesOf(part).some((prototype) => Reflect.ownKeys(prototype).length > 1)
  if (losesMethods) return false
  return Reflect.ownKeys(part).length === Object.keys(part).length && !hasPrivateFields(part)
}

/** Whether the decorators of an object omit or change one of its fields. */
function hidesFields(part: object): boolean {
  if (prototypesOf(part).length === 0 || !rulesFor(part).applyTo(part)) return false
  return serializersFor(part).some((serialize) => {
    const shown = Object(serialize(part))
    return Object.entries(part).some(([name, field]) => !isDeepStrictEqual(respondWithJson(field), shown[name]))
  })
}

function respondsAlike(original: object, copy: unknown): boolean {
  const replay = restoreClasses(decodePayload(encodePayload(copy, 'The value'), 'The value'), rulesFor(original))
  return [respondWithJson, ...serializersFor(original)].every((respond) => {
    const first = respond(original)
    if (first === failed) return true // the application cannot respond in this way
    const repeated = respond(replay)
    return isDeepStrictEqual(first, repeated) || agreesWhereStable(first, repeated, respond(original))
  })
}

/**
 * Compares two responses, except for fields that depend on the time or on chance, such as a signed URL.
 * @param again a later response from the same value as the first
 */
function agreesWhereStable(first: unknown, repeated: unknown, again: unknown): boolean {
  if (typeof first !== 'object' || first === null)
    return first === repeated || (first !== again && typeof first === typeof repeated)
  if (typeof repeated !== 'object' || repeated === null) return false
  return Object.keys({ ...first, ...repeated }).every((name) =>
    agreesWhereStable(Reflect.get(first, name), Reflect.get(repeated, name), Object(again)[name]),
  )
}

function respondWithJson(value: unknown): unknown {
  return orElse(() => asJson(value), failed)
}

/** The route's options are unknown, so each serializer runs with no group and with all groups. */
function serializersFor(value: object): readonly Respond[] {
  const { serializers, groups } = rulesFor(value)
  const excludePrefixes = [...new Set(partsOf(value).flatMap(functionFieldsOf))]
  const choices = groups.length === 0 ? [{ excludePrefixes }] : [{ excludePrefixes }, { excludePrefixes, groups }]
  return serializers.flatMap((serialize) =>
    choices.map((options) => (given: unknown) => orElse(() => asJson(serialize(given, options)), failed)),
  )
}

/**
 * A serializer calls every function that it finds in a field, such as `cancel = () => …`. The application may never
 * use a serializer on this value, so a check must not call those. A Decimal keeps its constructor in a field.
 */
function functionFieldsOf(part: object): readonly string[] {
  if (ArrayBuffer.isView(part)) return []
  return Object.entries(part)
    .filter(([name, field]) => typeof field === 'function' && name !== 'constructor')
    .map(([name]) => name)
    .filter((name) => !rulesFor(part).exposedIn(part).includes(name))
}

/** Returns an object and all objects that it contains, each once. It does not enter the skipped ones. */
function partsOf(value: object, skipped?: ReadonlySet<object>): readonly object[] {
  const parts = new Set([value])
  for (const part of parts)
    for (const inner of contentsOf(part))
      if (typeof inner === 'object' && inner !== null && !skipped?.has(inner)) parts.add(inner)
  return [...parts]
}

function contentsOf(part: object): readonly unknown[] {
  if (ArrayBuffer.isView(part)) return []
  return types.isSet(part) || types.isMap(part) ? [...part.values()] : Object.values(part)
}
