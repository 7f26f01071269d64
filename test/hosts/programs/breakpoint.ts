import { Socket } from 'node:net'
import { createInterface } from 'node:readline'

let breakpoint: string | undefined

/** Whether the process would freeze before it sends this text. */
export function hitsBreakpoint(text: string | Buffer): boolean {
  return breakpoint !== undefined && text.includes(breakpoint)
}

/** After each line of input, the process freezes once, just before it sends that text. SIGCONT lets it continue. */
export function acceptBreakpoints(): void {
  const write = Reflect.get(Socket.prototype, 'write')
  function writeOrFreeze(this: Socket, chunk: unknown, ...rest: unknown[]): boolean {
    if (Buffer.isBuffer(chunk) && hitsBreakpoint(chunk)) {
      breakpoint = undefined
      Socket.prototype.write = write
      process.kill(process.pid, 'SIGSTOP')
    }
    return Reflect.apply(write, this, [chunk, ...rest])
  }
  createInterface({ input: process.stdin }).on('line', (line) => {
    breakpoint = line
    Socket.prototype.write = writeOrFreeze
  })
  process.stdin.unref()
}
