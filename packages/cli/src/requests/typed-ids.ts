import { CommandError } from '@verdict/admin'
import { type CallKey, ProtocolError, type TransactionId, transactionId } from '@verdict/protocol'

/**
 * Reads a transaction id as users paste it: with quotes or a comma around it, broken over two lines, or in capitals.
 * @throws ProtocolError
 */
export function typedId(text: string): TransactionId {
  return transactionId(
    text
      .replaceAll(/\s/g, '')
      .replace(/^[^a-z0-9]+|[^a-z0-9]+$/gi, '')
      .toLowerCase(),
  )
}

/** Finds the first transaction id in a pasted text, such as an error message. */
export function idInText(text: string): TransactionId | undefined {
  for (const candidate of [...text.split(/[^\w-]+/), text].filter((word) => word.includes('_'))) {
    try {
      return typedId(candidate)
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error
    }
  }
  return undefined
}

/** The end of an id, as lists show it. It is long enough for a search. */
export function shortId(id: string): string {
  return `…${id.slice(-8)}`
}

/** Removes what is pasted with a label or a short id: spaces, invisible characters, quotes and a leading ellipsis. */
export function searchText(typed: string): string {
  const bare = typed.replaceAll(/^[\s\p{Cf}\p{Quotation_Mark}`]+|[\s\p{Cf}\p{Quotation_Mark}`]+$/gu, '')
  return bare.replace(/^(…|\.{3})\s*(?=\S)/, '')
}

/**
 * What follows the id in the key of a call: its number, its hash if an operation has deferred it, or the time of a
 * schedule. Then come the services that have passed it on.
 */
const callInKey = /^([1-9]\d{0,4}|[\w-]{20}|\d{4}-\d\d-\d\dT[\d:.]+Z)(\.[a-z0-9-]{1,24})*$/

/**
 * Reads the key of a deferred call as users paste it. Only the id may be in capitals: a hash has both.
 * @throws ProtocolError, CommandError
 */
export function typedCallKey(text: string): CallKey {
  const key = text.replaceAll(/[^\w.:-]/g, '').replace(/[.:]+$/, '')
  const dot = key.indexOf('.')
  const call = key.slice(dot + 1)
  if (dot !== -1 && callInKey.test(call)) return `${typedId(key.slice(0, dot))}.${call}` as CallKey
  throw new CommandError(
    'usage',
    `${JSON.stringify(text)} is not the key of a call. Use a key that \`verdict call list\` shows.`,
  )
}
