import { BoundedMap } from '@verdict/runtime/internal'

/** These limit a cache to about a megabyte, because texts that contain their values never repeat. */
const maxTexts = 256
const maxTextLength = 2_000

/** Caches the results of a pure function of a statement's text, because a service repeats the same few statements. */
export function cachedByText<T>(read: (text: string) => T): (text: string) => T {
  const results = new BoundedMap<string, T>(maxTexts)
  return (text) => {
    if (text.length > maxTextLength) return read(text)
    if (!results.has(text)) results.set(text, read(text))
    return results.get(text) as T
  }
}
