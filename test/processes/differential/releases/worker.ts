// The process of a `Runner`. It has its own database server, because races watch the lock waits of a whole server.

import { isDeepStrictEqual } from 'node:util'
import { checkWithinLimit } from '../campaign.ts'
import { type CheckResult, checkResultOnly } from '../check.ts'
import { type ServerName, startServer } from '../database.ts'
import { librariesOf } from '../libraries.ts'
import type { Program, Traits } from '../programs.ts'
import { openSubject, type Subject } from '../subject.ts'

export interface Request {
  readonly library: string
  readonly program: Program
}

export interface Reply extends CheckResult {
  /** Missing if the process must be replaced, because its service did not start or is in an unknown state. */
  readonly traits?: Traits
}

const server = await startServer(process.argv[2] as ServerName)
let current: { readonly key: unknown; readonly subject: Subject } | undefined

/**
 * On a busy machine, a racer can hold its lock for longer than the usual timeout. That race is repeated with this one.
 */
const longLockWaitMs = 5_000

async function check(request: Request): Promise<Reply> {
  const reply = await checkOnce(request)
  const hasTimedOut = reply.finding === 'conflict' && reply.detail?.includes('(lock-timeout)')
  return hasTimedOut ? checkOnce(request, longLockWaitMs) : reply
}

async function checkOnce({ library, program }: Request, lockWaitMs?: number): Promise<Reply> {
  const key = [library, program.setup, lockWaitMs]
  if (current === undefined || !isDeepStrictEqual(key, current.key)) {
    await current?.subject.close()
    const open = librariesOf(server.name)[library]
    if (open === undefined) throw new Error(`There is no library ${library} for ${server.name}.`)
    current = {
      key,
      subject: await openSubject(server, open, program.setup, { usesStartService: true, lockWaitMs }),
    }
  }
  const { subject } = current
  const { checkResult, isUsable } = await checkWithinLimit(() => checkResultOnly(subject, program))
  return { ...checkResult, ...(isUsable && { traits: subject.traits }) }
}

console.warn = () => undefined // Sequelize logs each rollback that fails in a refused branch
process.on('disconnect', () => process.exit())
process.on('message', (request: Request) => {
  void check(request)
    .catch((error: unknown): Reply => ({ finding: 'unexpected error', detail: String(error) }))
    .then((reply) => process.send?.(reply))
})
console.log('ready')
