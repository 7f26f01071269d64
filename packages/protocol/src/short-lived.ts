/**
 * Returns its argument. Use it for a function of one transaction that is assigned to a property. V8 takes a function
 * literal in `object.name = () => …` for a method, and allocates it in the old generation. Everything that the function
 * can reach is then copied there too, and stays until the next full garbage collection.
 */
export function shortLived<F extends (...args: never[]) => unknown>(closure: F): F {
  return closure
}
