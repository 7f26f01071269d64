// Entities often refer to each other, as an order and its lines do. GraphQL and serializers follow only some
// fields, so a handler may return such a value, but the client can store only a tree.

/** The names of the fields that lead to a part of a value. */
export type Path = readonly string[]

/** The field at the first path refers to the object at the second. */
export type Link = readonly [from: Path, to: Path]

/** An object with `toJSON` may be stored as its JSON, and a built-in one such as a `Map` is stored in its own way. */
export function isStoredByFields(part: unknown): part is object {
  const isRecordOrArray = Array.isArray(part) || Object.prototype.toString.call(part) === '[object Object]'
  return isRecordOrArray && !('toJSON' in Object(part))
}

export function hasCycle(value: unknown): boolean {
  const begun = new Set<object>()
  const finished = new Set<object>()
  function leadsBack(part: unknown): boolean {
    if (!isStoredByFields(part) || finished.has(part)) return false
    if (begun.has(part)) return true
    begun.add(part)
    if (Object.values(part).some(leadsBack)) return true
    finished.add(part)
    return false
  }
  return leadsBack(value)
}

/** Returns a copy that has each object once. Every further reference to an object is null there, and is a link. */
export function toTree(value: unknown): { readonly tree: unknown; readonly links: readonly Link[] } {
  const places = new Map<object, Path>()
  const links: Link[] = []
  function copy(part: unknown, path: Path): unknown {
    if (!isStoredByFields(part)) return part
    const place = places.getOrInsert(part, path)
    if (place !== path) {
      links.push([path, place])
      return null
    }
    if (Array.isArray(part)) return Array.from(part, (item, index) => copy(item, [...path, `${index}`]))
    const fields = Object.entries(part).map(([name, inner]) => [name, copy(inner, [...path, name])])
    return Object.setPrototypeOf(Object.fromEntries(fields), Object.getPrototypeOf(part))
  }
  return { tree: copy(value, []), links }
}
