/**
 * Gives each client of a branch its own LAST_INSERT_ID(), as it has on a pool. When another client writes while one that has written is still checked out,
 * the value is saved in a variable of the session, and it is restored before the next statement of that client.
 */
export class LastInsertIds {
  readonly #isReleased: (client: object) => boolean
  /** The variables that hold the values of clients. */
  readonly #saved = new WeakMap<object, string>()
  /** The client whose value the session has. */
  #owner: object | undefined
  #count = 0

  constructor(isReleased: (client: object) => boolean) {
    this.#isReleased = isReleased
  }

  /** Returns the commands that must precede a statement of a client. Usually there are none. */
  switchTo(client: object | undefined, mayWrite: boolean): readonly string[] {
    const owner = this.#owner
    const saved = client && this.#saved.get(client)
    if (client === owner || (saved === undefined && !mayWrite)) return []
    this.#owner = client
    const commands: string[] = []
    if (owner !== undefined && !this.#isReleased(owner)) {
      const variable = this.#saved.get(owner) ?? `@verdict_id_${++this.#count}`
      this.#saved.set(owner, variable)
      commands.push(`set ${variable} = last_insert_id()`)
    }
    if (saved !== undefined) commands.push(`do last_insert_id(${saved})`)
    return commands
  }
}
