import { once } from 'node:events'
import type { AddressInfo, Server } from 'node:net'
import { watchMistakes } from '../../../packages/context/src/index.ts'

/** Data that no report may contain. */
export const secret = 'anna-4711'

/** Starts a server on a free port, without keeping the process alive. */
export async function listen(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1').unref(), 'listening')
  return (server.address() as AddressInfo).port
}

/** Returns the distinct escapes that are reported while `work` runs. */
export async function escapesOf(work: () => Promise<unknown>): Promise<string[]> {
  const found = new Set<string>()
  const stop = watchMistakes(({ kind, what }) => kind === 'escape' && found.add(what))
  await work().finally(stop)
  if (String([...found]).includes(secret)) throw new Error('A report contains the data that was sent.')
  return [...found]
}
