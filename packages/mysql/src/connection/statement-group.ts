// The server reads and runs the statements of a session one after another, so several can share a round trip. The
// pipeline of `mysql2` cannot be used for that, because it stops inside a transaction. `multipleStatements` is not used
// either, because it would apply to the application's statements too.
import type { Duplex } from 'node:stream'
import type { Connection as Client, QueryOptions } from 'mysql2'
import { type Callback, type ClientCall, createQuery } from '../branch/client-call.ts'

/** A command of the driver. */
interface Command {
  /** Writes the command if there is no packet, and otherwise reads its reply. Returns whether the command has ended. */
  execute(packet: object | undefined, driver: Driver): boolean
  /** The driver calls it directly if the connection ends. */
  onResult(error: Error): void
}

/** The private members of a connection that a group uses. */
interface Driver {
  /** The number of the next packet, which starts at 0 with each command. */
  sequenceId: number
  readonly stream: Duplex
  addCommand(command: Command): unknown
}

/**
 * Statements that are sent in one write. Each gets its own reply, and **a failed one does not stop the next**.
 *
 * The driver sees the group as a single command, so it cannot put a statement of its own between the replies.
 */
export class StatementGroup implements Command {
  /** Takes the place of the client for `sendCall` and `resetConnection`, and adds their commands to the group. */
  readonly sender: Client
  readonly #driver: Driver
  #unsent: Command[] = []
  readonly #unanswered: { readonly command: Command; readonly sequenceId: number }[] = []

  constructor(client: Client) {
    this.#driver = client as unknown as Driver
    const { config } = client
    const addCommand = (command: Command): Command => {
      this.#unsent.push(command)
      return command
    }
    const query = (options: QueryOptions, values: unknown, callback: Callback): Command =>
      addCommand(createQuery(options, values, callback, config) as Command)
    this.sender = { config, query, addCommand } as unknown as Client
  }

  /** Queues the group behind the statements that the driver already has. */
  send(): void {
    if (this.#unsent.length > 0) this.#driver.addCommand(this)
  }

  execute(packet: object | undefined, driver: Driver): boolean {
    if (packet === undefined) this.#write(driver)
    else if (this.#unanswered[0]?.command.execute(packet, driver)) this.#unanswered.shift()
    else return false
    const [next] = this.#unanswered
    if (next !== undefined) driver.sequenceId = next.sequenceId
    return next === undefined
  }

  onResult(error: Error): void {
    const commands = [...this.#unanswered.splice(0).map(({ command }) => command), ...this.#unsent.splice(0)]
    for (const command of commands) command.onResult(error)
  }

  #write(driver: Driver): void {
    driver.stream.cork()
    for (const command of this.#unsent)
      if (!command.execute(undefined, driver)) this.#unanswered.push({ command, sequenceId: driver.sequenceId })
    this.#unsent = []
    driver.stream.uncork()
  }
}

/** Whether the driver has the private members that a group uses. */
export function hasGroupMembers(client: Client): boolean {
  if (typeof createQuery !== 'function' || typeof Reflect.get(client, 'sequenceId') !== 'number') return false
  const callback = (): void => undefined
  const command = createQuery({ sql: '' }, undefined, callback, client.config) as Command
  return typeof command.execute === 'function' && command.onResult === callback
}

/** The listener that the manual asks for. */
const setsLevel = /^set session transaction isolation level [a-z ]+;?$/i

/**
 * How many of the calls that follow a reset can be in its group. The driver learns the character set from the replies,
 * so Verdict's own statements must be ASCII. Other statements of listeners might change the character set.
 */
export function countAfterReset(own: readonly ClientCall[], ofListeners: readonly ClientCall[]): number {
  const isAscii = own.map(({ options }) => /^[ -~]*$/.test(options.sql))
  const isLevel = ofListeners.map(({ method, options }) => method === 'query' && setsLevel.test(options.sql))
  return [...isAscii, ...isLevel, false].indexOf(false)
}
