// Preloaded into the servers for --profile. A line of input with a file name starts a CPU profile, and the next line
// ends it.
import { writeFileSync } from 'node:fs'
import { Session } from 'node:inspector/promises'
import { createInterface } from 'node:readline'
import { isMainThread } from 'node:worker_threads'

async function profileOnRequest(): Promise<void> {
  const session = new Session()
  session.connect()
  await session.post('Profiler.enable')
  let file: string | undefined
  process.stdin.unref()
  for await (const line of createInterface({ input: process.stdin })) {
    if (file === undefined) await session.post('Profiler.start')
    else writeFileSync(file, JSON.stringify((await session.post('Profiler.stop')).profile))
    console.log(JSON.stringify({ msg: `${file === undefined ? 'profiling' : 'profiled'} ${file ?? line}` }))
    file = file === undefined ? line : undefined
  }
}

if (isMainThread) void profileOnRequest()
