// Programs that read streams or send responses.
import { once as onceEmitted } from 'node:events'
import { createReadStream } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { PassThrough, Readable, Transform } from 'node:stream'
import { text } from 'node:stream/consumers'
import type { HonoRequest } from 'hono'
import type { Driver } from './drivers.ts'
import { type Outcome, once, type Program, type Tools } from './program.ts'
import { postToExpress, postToFastify, postToHono } from './requests.ts'
import { addEntry } from './sql-programs.ts'

const refusedForStream: Outcome = { refusedWith: /Read the (stream|body) before the transaction/ }
const importsAll: Outcome = { commits: { entries: [1, 2, 3] } }
const addsOne: Outcome = { commits: { entries: [1] } }
const refusedForResponse: Outcome = { refusedWith: /Respond after the transaction/ }

type Lines = Iterable<string> | AsyncIterable<string>

function openFile(): Readable {
  return createReadStream(join(import.meta.dirname, 'rows.txt'))
}

function linesOf(whole: string): string[] {
  return whole.split('\n').filter(Boolean)
}

/** Works like a CSV parser, for input that arrives in one chunk. */
function createParser(): Transform {
  return new Transform({
    readableObjectMode: true,
    transform(chunk, _encoding, done) {
      for (const line of linesOf(String(chunk))) this.push(line)
      done()
    },
  })
}

/** Replaces all entries with the lines that `open` returns in each attempt. */
function importLines(
  { db, transaction, reserve }: Tools<Driver>,
  open: () => Lines | Promise<Lines>,
): Promise<unknown> {
  return transaction(async () => {
    await db.query('delete from entry')
    for await (const line of await open()) await addEntry(db, Number(line))
    await reserve()
  })
}

/** Adds the entry 1, and calls `beforeConflict` in each attempt. */
function addOne({ db, transaction, reserve }: Tools<Driver>, beforeConflict?: () => unknown): Promise<unknown> {
  return transaction(async () => {
    await addEntry(db, 1)
    await beforeConflict?.()
    await reserve()
  })
}

async function readWebStream({ raw }: HonoRequest): Promise<string> {
  const chunks: Uint8Array[] = []
  for await (const chunk of raw.body ?? []) chunks.push(chunk)
  return Buffer.concat(chunks).toString()
}

const streams: readonly Program<Driver>[] = [
  {
    title: 'a retry that opens its file again commits',
    outcome: importsAll,
    run: (tools) => importLines(tools, () => openFile().pipe(createParser())),
  },
  {
    title: 'a retry that opens its file again with readline commits',
    outcome: importsAll,
    run: (tools) => importLines(tools, () => createInterface({ input: openFile() })[Symbol.asyncIterator]()),
  },
  {
    title: 'a retry that exchanges another message on a shared stream commits',
    outcome: addsOne,
    run(tools) {
      const worker = new PassThrough()
      return addOne(tools, () => new Promise((resolve) => worker.once('data', resolve).write('ping')))
    },
  },
  {
    title: 'a retry that reads a file which was opened before the transaction is refused',
    outcome: refusedForStream,
    run(tools) {
      const lines = openFile().pipe(createParser())
      return importLines(tools, () => lines)
    },
  },
  {
    title: 'a retry that reads the rest of a stream is refused',
    outcome: refusedForStream,
    run({ db, transaction, reserve }) {
      const ids = Readable.from([1, 2, 3])
      return transaction(async () => {
        for await (const id of ids.iterator({ destroyOnReturn: false })) {
          await addEntry(db, id)
          await reserve()
        }
      })
    },
  },
  {
    title: 'a retry that waits for the events of a stream which has ended is refused',
    outcome: refusedForStream,
    run(tools) {
      const parser = openFile().pipe(createParser())
      return importLines(tools, async () => {
        const lines: string[] = []
        parser.on('data', (line) => lines.push(line))
        await onceEmitted(parser, 'end')
        return lines
      })
    },
  },
]

const uploads: readonly Program<Driver>[] = [
  {
    title: 'a retry commits if its multipart request was read before the transaction',
    outcome: addsOne,
    run: (tools) =>
      postToExpress((request) => text(request).then(() => addOne(tools)), 'multipart/form-data; boundary=x'),
  },
  {
    title: 'a retry that pipes the upload again is refused, even if it is not serializable',
    options: {},
    outcome: refusedForStream,
    run: (tools) => postToExpress((request) => importLines(tools, () => request.pipe(createParser()))),
  },
  {
    title: 'a retry that reads an upload which was piped before the transaction is refused',
    outcome: refusedForStream,
    run: (tools) =>
      postToExpress((request) => {
        const lines = request.pipe(createParser())
        return importLines(tools, () => lines)
      }),
  },
  {
    title: 'a callback that reads the upload is not repeated',
    outcome: refusedForStream,
    run: (tools) => postToExpress((request) => importLines(tools, () => text(request).then(linesOf))),
  },
  {
    title: 'a callback that reads the upload is not repeated, even if it keeps the text',
    outcome: refusedForStream,
    run: (tools) =>
      postToExpress((request) => {
        const readBody = once(() => text(request))
        return importLines(tools, () => readBody().then(linesOf))
      }),
  },
  {
    title: "a callback that imports the lines of Hono's web stream is not repeated",
    outcome: refusedForStream,
    run: (tools) => postToHono((request) => importLines(tools, () => readWebStream(request).then(linesOf))),
  },
  {
    title: "a callback that stores Hono's web stream as one value is not repeated",
    outcome: refusedForStream,
    run: ({ db, transaction, reserve }) =>
      postToHono((request) =>
        transaction(async () => {
          await db.addNote(await readWebStream(request))
          await reserve()
        }),
      ),
  },
  {
    title: 'a callback that reads the text of the request is not repeated, even though Hono keeps it',
    outcome: refusedForStream,
    run: (tools) => postToHono((request) => importLines(tools, () => request.text().then(linesOf))),
  },
]

/** The program without a warning comes first, because a process gets the warning of a response only once. */
const responses: readonly Program<Driver>[] = [
  {
    title: 'a retry commits without a warning if the route has answered 202 outside the callback',
    outcome: addsOne,
    run: (tools) =>
      postToExpress(async (request, response) => {
        await text(request)
        const running = addOne(tools)
        response.sendStatus(202)
        return await running
      }),
  },
  {
    title: 'a retry is left out if the lost attempt has replied with the id of its row in Fastify',
    outcome: refusedForResponse,
    run: ({ db, transaction, reserve }) =>
      postToFastify((reply) =>
        transaction(async () => {
          void reply.code(202).send(await db.addNote('order'))
          await reserve()
        }),
      ),
  },
  {
    title: 'a retry is left out if the lost attempt has replied with a constant in Fastify',
    outcome: refusedForResponse,
    run: (tools) => postToFastify((reply) => addOne(tools, () => void reply.code(202).send('ok'))),
  },
  {
    title: 'a retry that responds again in Express is refused',
    outcome: refusedForResponse,
    run: (tools) =>
      postToExpress(async (request, response) => {
        await text(request)
        return await addOne(tools, () => response.status(202).json({}))
      }),
  },
]

export const streamPrograms: readonly Program<Driver>[] = [...streams, ...uploads, ...responses]
