// Runs a program with or without Verdict, so neither this file nor its imports may load Verdict.
import { once } from 'node:events'
import { pipeline, type Readable } from 'node:stream'
import busboy from 'busboy'
import { type Connection, openConnection } from './connection.ts'
import type { Program } from './program.ts'
import { linesOf, PendingWrites, type Write } from './rows.ts'
import { type Host, type ImportResult, RunningImport } from './running-import.ts'

export interface Run {
  readonly imports: readonly ImportResult[]
  /** The rows in the database after the program has ended. */
  readonly stored: readonly string[]
}

const formHeaders = { 'content-type': 'multipart/form-data; boundary=end' }
const fileHead = '--end\r\ncontent-disposition: form-data; name="rows"; filename="rows.csv"\r\n\r\n'

export async function runProgram(program: Program, host: Host): Promise<ImportResult[]> {
  const pending = new PendingWrites()
  const sharedLog = pending.writable((row) => pending.track(host.insert(String(row))))
  const log: Write = async (row) => void sharedLog.write(row)
  const isUpload = program.transport.endsWith('upload')
  const imports = program.imports.map(
    (plan, at) => new RunningImport(`import ${at}`, plan, { host, pending, log, isUpload }),
  )
  using connection = await openConnection(program.transport)
  const [results] = await Promise.all([
    receive(connection.incoming, imports),
    send(program, connection, imports),
    serveOtherRequests(program.otherRequests, log),
  ])
  await pending.idle()
  return results
}

function receive(incoming: Readable, imports: readonly RunningImport[]): Promise<ImportResult[]> {
  if (imports.length === 1) return Promise.all(imports.map((one) => one.run(incoming)))
  const form = busboy({ headers: formHeaders })
  const starts: ((file: Readable) => void)[] = []
  // Each import begins in the listener, because a promise would restore the context.
  const results = imports.map((one) => new Promise<ImportResult>((done) => starts.push((file) => done(one.run(file)))))
  form.on('file', (_name, file) => starts.shift()?.(file))
  pipeline(incoming, form, () => {})
  return Promise.all(results)
}

/** Waits between the parts of a body wherever the timing would otherwise decide which rows are written. */
async function send(
  { transport }: Program,
  { body, cut }: Connection,
  imports: readonly RunningImport[],
): Promise<void> {
  const isForm = imports.length > 1
  const write = (text: string): unknown => body.write(Buffer.from(text))
  for (const { plan, firstPart, ended } of imports) {
    const { ending, lines, lineLength } = plan
    write((isForm ? fileHead : '') + linesOf(0, lines[0], lineLength))
    if (ending === 'loses its client') return await firstPart.promise.then(cut)
    if (ending === 'destroys the message') return await ended.promise.then(cut)
    if (ending.endsWith('early')) await ended.promise
    // Node reports a premature close to a reader that begins after a stream of HTTP/2 has closed.
    if (transport === 'HTTP/2 download') await firstPart.promise
    write(linesOf(lines[0], lines[1], lineLength) + (isForm ? '\r\n' : ''))
  }
  if (isForm) write('--end--')
  body.end()
}

async function serveOtherRequests(count: number, log: Write): Promise<void> {
  for (let at = 0; at < count; at += 1) {
    using other = await openConnection('upload')
    other.incoming.on('data', () => void log(`other request ${at}`))
    other.body.end('x')
    await once(other.incoming, 'end')
  }
}
