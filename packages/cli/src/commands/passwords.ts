import { existsSync, renameSync, writeFileSync } from 'node:fs'
import { CommandError } from '@verdict/admin'
import { messageOf } from '@verdict/protocol/internal'
import { type Random, readText } from '@verdict/runtime'

const secretBytes = 24

/** Definitions of the passwords for a server's configuration. */
export interface Passwords {
  readonly lines: readonly string[]
  /** The variables whose passwords are new. */
  readonly added: readonly string[]
}

/**
 * Returns the lines of a file that define these variables for a server's configuration, as in
 * `NATS_PASSWORD_MAIN_N1: "…"`, and no others: a server refuses a definition that is not used. A missing password is
 * generated, and added to the file.
 * @throws CommandError
 */
export function passwordLines(file: string, variables: readonly string[], random: Random): Passwords {
  try {
    const text = existsSync(file) ? readText(file) : ''
    const lines = new Map(text.split('\n').map((line) => [/^\s*(\w+)\s*[:=]/.exec(line)?.[1], line.trim()]))
    const added = variables.filter((name) => !lines.has(name))
    for (const name of added) lines.set(name, `${name}: "${Buffer.from(random.bytes(secretBytes)).toString('hex')}"`)
    const linesOf = (names: readonly string[]): string[] => names.map((name) => lines.get(name) ?? '')
    if (added.length > 0)
      replace(file, `${[...text.trimEnd().split('\n'), ...linesOf(added)].join('\n').trimStart()}\n`)
    return { lines: linesOf(variables), added }
  } catch (cause) {
    const why = messageOf(cause)
    throw new CommandError('failure', `The password file ${file} cannot be read or written: ${why}.`, { cause })
  }
}

/** Replaces the file as a whole: an interrupted command must not leave half of the passwords. */
function replace(file: string, text: string): void {
  const draft = `${file}.draft`
  writeFileSync(draft, text, { mode: 0o600, flush: true })
  renameSync(draft, file)
}
