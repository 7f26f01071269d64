type Callback = (error: Error | null | undefined, found?: unknown) => void

/**
 * A call of `query` in any form that `pg` accepts: text or object, with or without values, with or without a callback.
 */
export interface ClientCall<Statement> {
  readonly statement: string | Statement
  readonly values: readonly unknown[] | undefined
  /** Delivers the result to the callback, or returns it as a promise. */
  readonly reply: <T>(answer: Promise<T>) => Promise<T> | undefined
}

export function readCall<Statement>([statement, ...others]: readonly unknown[]): ClientCall<Statement> {
  const callback = others.find((one): one is Callback => typeof one === 'function')
  return {
    statement: statement as string | Statement,
    values: others.find((one): one is readonly unknown[] => Array.isArray(one)),
    reply(answer) {
      if (callback === undefined) return answer
      void answer.then((result) => callback(null, result), callback)
      return undefined
    },
  }
}

/** The SQL of the first argument of `query`, or an empty string. */
export function textOf(statement: unknown): string {
  const text: unknown = typeof statement === 'object' && statement !== null ? Reflect.get(statement, 'text') : statement
  return typeof text === 'string' ? text : ''
}
