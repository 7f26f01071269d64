/** Plain values by number: the same value, however it came about, has the same number. */
export class InternedValues<Value> {
  readonly #numbers = new Map<string, number>()
  readonly #values: Value[] = []

  numberOf(value: Value): number {
    const text = canonical(value)
    const known = this.#numbers.get(text)
    if (known !== undefined) return known
    this.#numbers.set(text, this.#values.length)
    this.#values.push(value)
    return this.#values.length - 1
  }

  /** The stored value, which must not be changed: clone it first. */
  at(number: number): Value {
    const value = this.#values[number]
    if (value === undefined) throw new Error(`Broken invariant: no value has the number ${number}.`)
    return value
  }

  get size(): number {
    return this.#values.length
  }
}

/** A text that is the same for equal plain data, in whatever order members and map entries were written. */
function canonical(value: unknown): string {
  if (value === undefined) return 'u'
  if (typeof value === 'string') return `"${value.length}"${value}`
  if (typeof value !== 'object' || value === null) return `${value as number | boolean | null}`
  if (value instanceof Uint8Array) return `<${Buffer.from(value).toString('base64')}>`
  if (value instanceof Map) return `m${canonical([...value].sort(([a], [b]) => (a < b ? -1 : 1)))}`
  let text = ''
  if (Array.isArray(value)) {
    for (const member of value) text += `${canonical(member)},`
    return `[${text}]`
  }
  for (const name of Object.keys(value).sort()) {
    const member = (value as Record<string, unknown>)[name]
    if (member !== undefined) text += `${name}:${canonical(member)},`
  }
  return `{${text}}`
}
