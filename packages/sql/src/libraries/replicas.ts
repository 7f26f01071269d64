/** `findReplicas` finds every replica that gets at least one in this many reads. */
const maxReplicas = 256

/**
 * Lists the replicas of a library that exposes only a function to pick one at random. While that function runs,
 * `Math.random` steps through its range, so the result does not depend on chance. The calls are synchronous, so no
 * other code sees those numbers.
 *
 * A custom function may hide a replica. Transactions then read from it, as from a separate pool.
 */
export function findReplicas<Replica>(pick: () => Replica): readonly Replica[] {
  const { random } = Math
  const replicas = new Set<Replica>()
  for (let step = 0; step < maxReplicas; step += 1) {
    // Only the first random number is fixed, because a custom function may draw until it finds a healthy replica.
    const numbers = [(step + 0.5) / maxReplicas]
    Reflect.set(Math, 'random', () => numbers.pop() ?? random())
    try {
      replicas.add(pick())
    } catch {
      // A custom function may fail outside of a request, which must not prevent the start.
    } finally {
      Reflect.set(Math, 'random', random)
    }
  }
  return [...replicas]
}
