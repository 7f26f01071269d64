/** The kind of a value that a program passed. The value itself may be a secret. */
export function kindOf(value: unknown): string {
  if (value === null || value === undefined) return String(value)
  if (Array.isArray(value)) return 'a list'
  if (value instanceof Promise) return 'a Promise'
  return typeof value === 'object' ? 'an object' : `a ${typeof value}`
}

/**
 * A text for a message, without the login of an address: a user may have passed a database's address to the wrong
 * option.
 */
export function withoutLogin(text: string): string {
  // A token that is cut off, or the secret of the servers.
  return text.replace(/:\/\/.*@/gs, '://…@').replace(/(verdict:\/\/(?=eyJ)|verdict-secret-(?=\d+-\d))[\w.~-]+/gi, '$1…')
}

/** The value of an option that is no secret, for a message. */
export function describeValue(value: unknown): string {
  if (typeof value === 'string') return `the text '${withoutLogin(value)}'`
  return typeof value === 'number' || typeof value === 'boolean' ? String(value) : kindOf(value)
}
