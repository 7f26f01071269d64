// The ways in which applications stop, on the packed previous release and on these sources. Run this after any change
// to the shutdown.
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, describe, expect, test } from 'vitest'
import { startNats } from '../../../infra/servers/nats.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { cleanEnvironment, Guard } from '../../../infra/servers/process.ts'
import { query } from '../../../infra/servers/query.ts'
import { loadingOf, type Version } from '../../processes/differential/releases/packed.ts'
import { createReplica } from '../../processes/rollouts/group.ts'
import { previousVersion } from '../data/released-sources.ts'
import type { Way } from './application.ts'

type Stream = 'no' | 'endless' | 'finite'

/** The way, the open event stream, and the seconds until SIGKILL. */
const table: readonly (readonly [Way, Stream, 10 | 30])[] = [
  ['no listener', 'no', 10],
  ['no listener', 'endless', 10],
  ['no listener', 'finite', 10],
  ['listener that returns', 'no', 10],
  ['listener that returns', 'endless', 10],
  ['listener that exits', 'no', 10],
  ['listener that exits', 'endless', 10],
  ['listener that never ends', 'no', 30],
  ['listener that never ends', 'endless', 30],
  ['close-with-grace', 'no', 30],
  ['close-with-grace', 'endless', 30],
  ['close-with-grace', 'finite', 30],
  ['terminus', 'no', 10],
  ['terminus', 'endless', 10],
  ['NestJS with startService', 'no', 10],
  ['NestJS with startService', 'endless', 10],
  ['NestJS with VerdictModule', 'no', 10],
  ['NestJS with VerdictModule', 'endless', 10],
  ['pg-boss worker', 'no', 10],
  ['pg-boss worker', 'endless', 10],
  ['loop until closed', 'no', 30],
  ['loop until closed', 'endless', 30],
  ['beforeExit that prints', 'no', 10],
  ['beforeExit that prints', 'endless', 10],
  ['beforeExit that drains', 'no', 10],
  ['beforeExit that commits', 'no', 30],
]

const stack = new AsyncDisposableStack()
afterAll(() => stack.disposeAsync())
const nats = stack.use(await startNats())
const postgres = stack.use(await startPostgres())
await (await createReplica(nats.url, stack)).start()
const versions: readonly Version[] = [previousVersion, 'sources']
for (const version of versions) await loadingOf(version)
let services = 0

/** Sends one SIGTERM to the application, and returns what went wrong. */
async function stop(version: Version, way: Way, stream: Stream, graceS: number) {
  const SERVICE = `orders${services++}`
  await query(postgres, `create database ${SERVICE}`)
  const { execArgv, env } = await loadingOf(version)
  const DATABASE_URL = new URL(SERVICE, postgres.url).href
  const child = fork(join(import.meta.dirname, 'application.ts'), [way], {
    execArgv,
    env: cleanEnvironment({ ...env, SERVICE, DATABASE_URL, VERDICT_NATS_URL: nats.url, NODE_ENV: 'production' }),
    silent: true,
  })
  const guard = new Guard('KILL')
  guard.watch(child)
  const [output, log] = [text(child.stdout as never), text(child.stderr as never)]
  const exited = once(child, 'exit').finally(() => guard.release())
  const [port] = await Promise.race([once(child, 'message'), exited.then(() => [])])
  if (port === undefined) throw new Error(`The application did not start on ${version}: ${await log}`)
  const response = stream === 'no' ? undefined : await fetch(`http://127.0.0.1:${port}/${stream}`)
  const events = response?.text().catch(() => '')
  if (stream === 'finite') child.send('signal')
  child.kill('SIGTERM')
  const killing = setTimeout(() => child.kill('SIGKILL'), graceS * 1_000)
  const [code, signal] = await exited
  clearTimeout(killing)
  const cleanUps = (await output).match(/cleaned up/g)?.length ?? 0
  const faults = [
    cleanUps !== 1 && `${cleanUps} clean-ups`,
    code !== 0 && signal !== 'SIGTERM' && `ended with ${code ?? signal}`,
    stream === 'finite' && !(await events)?.includes('last') && 'cut off the stream',
  ]
  return { faults: faults.filter(Boolean), log: await log }
}

describe.each(table)('%s, %s stream, SIGKILL after %i s', (way, stream, graceS) => {
  test.concurrent.each(versions)('ends cleanly on %s', async (version) => {
    const { faults, log } = await stop(version, way, stream, graceS)
    expect(faults, log).toEqual([])
  })
})
