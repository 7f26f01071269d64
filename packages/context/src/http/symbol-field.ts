/** Reads a field whose key is a symbol, which Node or undici does not export. */
export function symbolField<Value = unknown>(object: object, name: string): Value | undefined {
  const key = Object.getOwnPropertySymbols(object).find(({ description }) => description === name)
  return key && Reflect.get(object, key)
}
