/** A replica of the baseline. `n1` always leads, `n2` completes its majority, and `n3` gets larger batches. */
import { fdatasync, fdatasyncSync, openSync, writeSync } from 'node:fs'
import { afterCount, type Message, onMessage, onPacket, type Role, reportServing, send } from './bus.ts'

const pages = 256
const spareBatchMs = 25
const role = process.env['ROLE'] as Role
const file = openSync(process.env['LOG_FILE'] ?? '', 'w')
const page = Buffer.alloc(4_096)
let written = 0

// The file has its full size from the start, like the redo log, so that a flush changes no metadata.
while (written < pages) write([])
fdatasyncSync(file)
if (role === 'n1') lead()
else follow()
await reportServing()

function write(decisions: readonly Message[]): void {
  page.write(JSON.stringify(decisions))
  writeSync(file, page, 0, page.length, page.length * (written % pages))
  written += 1
}

function follow(): void {
  onPacket(role, 'append', (decisions) => {
    write(decisions)
    fdatasyncSync(file)
    send('n1', 'appended', ...(role === 'n2' ? decisions : []))
  })
}

function lead(): void {
  const proposed: Message[] = []
  const forSpare: Message[] = []
  let isFlushing = false
  const countDisk = afterCount(2, (decision) => {
    send('orders', 'outcome', decision)
    send('stock', 'outcome', decision)
    send('orders', 'decided', decision)
  })
  const persist = (): void => {
    if (isFlushing || proposed.length === 0) return
    const decisions = proposed.splice(0)
    send('n2', 'append', ...decisions)
    if (forSpare.length === 0) setTimeout(() => send('n3', 'append', ...forSpare.splice(0)), spareBatchMs)
    forSpare.push(...decisions)
    write(decisions)
    isFlushing = true
    fdatasync(file, (error) => {
      if (error) throw error
      isFlushing = false
      for (const decision of decisions) countDisk(decision)
      persist()
    })
  }
  // A decision needs the request to commit, and two votes.
  const collect = afterCount(3, (decision) => {
    if (proposed.push(decision) === 1) queueMicrotask(persist)
  })
  onMessage(role, 'commit', collect)
  onMessage(role, 'vote', collect)
  onMessage(role, 'appended', countDisk)
}
