// A program receives one or two messages, and imports each in a transaction while other code listens to the message.
import { pick, randomOf } from '../serializable/random.ts'

const transports = ['upload', 'HTTP/2 upload', 'download', 'HTTP/2 download'] as const
const readers = ['pipeline', 'pipeline with a parser', 'earlier parser', 'pipe', 'for await', 'listener'] as const

/** A body has two parts. An ending that is "early" comes after the first, and the second part is sent afterwards. */
const completeEndings = ['commits', 'aborts', 'commits early', 'aborts early'] as const
/** These endings destroy the message after its first part, so no further file of a form can follow. */
const cutEndings = ['destroys the message', 'loses its client'] as const
const endings = [...completeEndings, ...cutEndings]

/** Six lines of the first length stay below every high-water mark, and one line of the last length exceeds it. */
const lineLengths = [10, 9_000, 70_000]

export interface Listener {
  /** When it is added. `outside` means in the callback, but within a call of `outside`. */
  readonly added: 'before' | 'inside' | 'outside' | 'after'
  /** `pipe` stands for the listeners of a pipe into a Writable. */
  readonly event: 'data' | 'pipe' | 'end' | 'error' | 'close'
  /** The log is a Writable that all requests share. */
  readonly writesTo: 'database' | 'log'
}

export interface Import {
  readonly lineLength: number
  /** The number of lines in each part of the body. */
  readonly lines: readonly [first: number, second: number]
  /** Whether the transaction begins in a later turn of the event loop than the event that announces the message. */
  readonly beginsLater: boolean
  readonly reader: (typeof readers)[number]
  readonly ending: (typeof endings)[number]
  readonly listeners: readonly Listener[]
}

export interface Program {
  readonly seed: number
  readonly transport: (typeof transports)[number]
  /** Two imports are the files of a multipart form. */
  readonly imports: readonly Import[]
  /** How many other requests write to the log meanwhile. */
  readonly otherRequests: number
}

export function drawProgram(seed: number): Program {
  const random = randomOf(Math.imul(seed, 0x9e37_79b1)) // otherwise consecutive seeds begin with the same choice
  const oneOf = <T>(all: readonly T[]): T => pick(all, random)

  function drawListener(ending: Import['ending']): Listener {
    // After any other ending, the message has no events left.
    const added = oneOf([
      'before',
      'inside',
      'outside',
      ...(ending.endsWith('early') ? ['after' as const] : []),
    ] as const)
    const event = oneOf(['data', 'data', 'pipe', 'end', 'error', 'close'] as const)
    // Verdict does not bind a shared stream, so a transaction must not write to one.
    return { added, event, writesTo: added === 'inside' ? 'database' : oneOf(['database', 'log'] as const) }
  }

  function drawImport(ending: Import['ending']): Import {
    return {
      lineLength: oneOf(lineLengths),
      lines: [oneOf([1, 3, 12]), oneOf([1, 3, 12])],
      beginsLater: oneOf([false, true]),
      reader: oneOf(readers),
      ending,
      listeners: Array.from({ length: oneOf([0, 1, 2, 4, 6]) }, () => drawListener(ending)),
    }
  }

  const transport = oneOf(transports)
  const isForm = transport.endsWith('upload') && oneOf([false, true])
  const imports = [...(isForm ? [drawImport(oneOf(completeEndings))] : []), drawImport(oneOf(endings))]
  return { seed, transport, imports, otherRequests: oneOf([0, 2, 5]) }
}
