import type { z } from 'zod'
import { kindOf, withoutLogin } from './describe-value.ts'
import { maxKeyNameLength } from './limits.ts'
import { ProtocolError } from './protocol-error.ts'
import { parsed, wholeNumber } from './schema.ts'

/** What a key names. A lock, an election, an instance list and a setting may have the same name. */
export type KeyKind = 'lock' | 'election' | 'service' | 'setting'

/** A kind and a name: `lock/stock/recount`. */
export type Key = string & { readonly __brand: 'Key' }

/**
 * An increasing number from the group's log. It identifies a session, a claim (as its fencing token) or the last change
 * of a setting. 0 means none.
 */
export type Revision = number & { readonly __brand: 'Revision' }

const kinds: readonly string[] = ['lock', 'election', 'service', 'setting'] satisfies KeyKind[]

const namePattern = /^[\x21-\x7e]+$/

/** @throws ProtocolError `bad-name` */
export function makeKey(kind: KeyKind, name: string): Key {
  const value: unknown = name
  if (typeof value !== 'string')
    throw new ProtocolError('bad-name', `The name of a ${kind} is ${kindOf(value)}: expected a string.`)
  if (name.length <= maxKeyNameLength && namePattern.test(name)) return `${kind}/${name}` as Key
  throw new ProtocolError(
    'bad-name',
    `${JSON.stringify(withoutLogin(name).slice(0, 2 * maxKeyNameLength))} cannot be the name of a ${kind}: a name has 1 to ${maxKeyNameLength} printable ASCII characters, and no space. Choose another name.`,
  )
}

/** The kind and the name of a key. */
export function parseKey(key: Key): { readonly kind: KeyKind; readonly name: string } {
  const end = key.indexOf('/')
  return { kind: key.slice(0, end) as KeyKind, name: key.slice(end + 1) }
}

function checkKey(text: string): Key {
  const end = text.indexOf('/')
  const kind = text.slice(0, end)
  if (!kinds.includes(kind)) throw new ProtocolError('bad-name', `expected one of ${kinds.join(', ')}, and a name`)
  return makeKey(kind as KeyKind, text.slice(end + 1))
}

export const keySchema: z.ZodType<Key> = parsed(checkKey, 'a key, as lock/stock')

export const revision: z.ZodType<Revision> = wholeNumber(0) as z.ZodType<number> as z.ZodType<Revision>
