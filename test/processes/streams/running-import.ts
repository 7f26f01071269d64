import { PassThrough, type Readable } from 'node:stream'
import { finished, pipeline } from 'node:stream/promises'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Import, Listener } from './program.ts'
import { lineWriter, PendingWrites, type Write } from './rows.ts'

/** What a program uses of Verdict and of its database. */
export interface Host {
  transaction(callback: () => Promise<void>): Promise<unknown>
  outside(work: () => void): void
  insert(row: string): Promise<unknown>
}

/** What all requests of a program share. */
export interface Shared {
  readonly host: Host
  readonly pending: PendingWrites
  readonly log: Write
  readonly isUpload: boolean
}

export interface ImportResult {
  /** `committed`, `aborted` if the callback has thrown, or the error with which Verdict refused the transaction. */
  readonly outcome: string
  /** The rows that belong to the transaction. The program decides that, without asking Verdict. */
  readonly rows: readonly string[]
}

function onData(stream: Readable, handle: (chunk: Buffer) => Promise<unknown>): Readable {
  return stream.on('data', (chunk) => void handle(chunk))
}

/** Imports one message in a transaction, and adds the listeners of the plan. */
export class RunningImport {
  /** Resolves once the transaction has written the first part of the body, or has ended. */
  readonly firstPart = Promise.withResolvers<void>()
  /** Resolves once the transaction has ended, and the last listeners have been added. */
  readonly ended = Promise.withResolvers<void>()
  readonly plan: Import
  readonly #name: string
  readonly #shared: Shared
  readonly #ownWrites = new PendingWrites()
  readonly #rows: string[] = []
  #callback: 'waiting' | 'running' | 'returned' | 'thrown' = 'waiting'
  #linesRead = 0

  constructor(name: string, plan: Import, shared: Shared) {
    this.#name = name
    this.plan = plan
    this.#shared = shared
  }

  async run(message: Readable): Promise<ImportResult> {
    message.setMaxListeners(0)
    const closed = new Promise((resolve) => message.on('error', () => {}).on('close', resolve))
    const read = finished(message, { writable: false }).catch(() => {})
    this.#addListeners(message, 'before')
    const source = this.plan.reader === 'earlier parser' ? message.pipe(new PassThrough()) : message
    message.pause() // otherwise the timing would decide which lines the later listeners miss
    if (this.plan.beginsLater) await nextTurn()
    const outcome = await this.#shared.host
      .transaction(() => this.#runCallback(message, source))
      .then(
        () => 'committed',
        (error) => (this.#callback === 'thrown' ? 'aborted' : String(error)),
      )
    this.#addListeners(message, 'after')
    source.resume()
    message.resume()
    this.firstPart.resolve()
    this.ended.resolve()
    await Promise.all([closed, read])
    return { outcome, rows: this.#rows }
  }

  async #runCallback(message: Readable, source: Readable): Promise<void> {
    const { ending, lines } = this.plan
    this.#callback = 'running'
    try {
      await this.#write('begun', true)
      this.#addListeners(message, 'inside')
      this.#shared.host.outside(() => this.#addListeners(message, 'outside'))
      const reading = Promise.all([this.#read(source), finished(message, { writable: false })])
      message.resume()
      await Promise.race([reading, ...(this.#endsAfterFirstPart ? [this.firstPart.promise] : [])])
      if (ending === 'destroys the message') await finished(message.destroy(new Error('A line is invalid.')))
      await this.#ownWrites.idle()
      if (ending.startsWith('aborts')) throw new Error('The import is declined.')
      // A request of HTTP/2 can end without an error when its client goes away.
      if (ending !== 'commits early' && this.#linesRead < lines[0] + lines[1]) throw new Error('Lines are missing.')
      this.#callback = 'returned'
    } catch (error) {
      this.#callback = 'thrown'
      throw error
    }
  }

  get #endsAfterFirstPart(): boolean {
    return this.plan.ending.endsWith('early') || this.plan.ending === 'destroys the message'
  }

  async #read(source: Readable): Promise<void> {
    const { reader, lines } = this.plan
    const writeLines = lineWriter(async (line) => {
      await this.#write(line, this.#ownsBody)
      this.#linesRead += 1
      if (this.#linesRead === lines[0]) this.firstPart.resolve()
    })
    if (reader === 'listener') return await finished(onData(source, writeLines), { writable: false })
    if (reader === 'for await') {
      for await (const chunk of source.iterator({ destroyOnReturn: false })) {
        await writeLines(chunk)
        if (this.#endsAfterFirstPart && this.#linesRead === lines[0]) break
      }
      return
    }
    const writer = this.#shared.pending.writable(writeLines)
    if (reader === 'pipe') await finished(source.pipe(writer))
    else if (reader === 'pipeline with a parser') await pipeline(source, new PassThrough(), writer)
    else await pipeline(source, writer)
  }

  /** The rest of a body belongs to a transaction that has read its beginning and aborted. */
  get #ownsBody(): boolean {
    return this.#callback !== 'returned'
  }

  /** A transaction that only reads from an earlier parser has read nothing from the message itself. */
  get #readsMessage(): boolean {
    const { reader, listeners } = this.plan
    const reads = ({ added, event }: Listener): boolean => added === 'inside' && (event === 'data' || event === 'pipe')
    return reader !== 'earlier parser' || listeners.some(reads)
  }

  /** Whether the row that a listener writes now belongs to the transaction. */
  #owns({ added, event }: Listener): boolean {
    if (added !== 'inside') return false
    if (event === 'data' || event === 'pipe') return this.#ownsBody
    if (event === 'end') return this.#readsMessage ? this.#ownsBody : this.#callback === 'running'
    // A download that breaks off is an ordinary error, which the transaction may handle.
    const hasLostClient = this.plan.ending === 'loses its client' && this.#shared.isUpload
    return this.#callback === 'running' && !hasLostClient
  }

  #addListeners(message: Readable, added: Listener['added']): void {
    for (const [at, listener] of this.plan.listeners.entries()) {
      if (listener.added !== added) continue
      const { event, writesTo } = listener
      const write: Write = (what) => {
        const row = `listener ${at} (${added}), ${what}`
        return writesTo === 'log' ? this.#shared.log(`${this.#name}: ${row}`) : this.#write(row, this.#owns(listener))
      }
      if (event === 'data') onData(message, lineWriter(write))
      else if (event === 'pipe') message.pipe(this.#writableOf(listener, write))
      else message.once(event, () => void write(event))
    }
  }

  #writableOf({ added }: Listener, write: Write): NodeJS.WritableStream {
    const writeLines = lineWriter(write)
    const { pending } = this.#shared
    if (added !== 'inside') return pending.writable(writeLines)
    return this.#ownWrites.writable((chunk) => pending.track(writeLines(chunk)))
  }

  #write(what: string, isOwn: boolean): Promise<void> {
    const row = `${this.#name}: ${what}`
    const writing = this.#shared.pending.track(this.#shared.host.insert(row))
    if (!isOwn) return writing
    this.#rows.push(row)
    return this.#ownWrites.track(writing)
  }
}
