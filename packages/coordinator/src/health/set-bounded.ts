/** Sets an entry, and drops the one that was set longest ago if there are too many. */
export function setBounded<K, V>(map: Map<K, V>, key: K, value: V, limit: number): void {
  map.delete(key)
  const [oldest] = map.set(key, value).keys()
  if (oldest !== undefined && map.size > limit) map.delete(oldest)
}
