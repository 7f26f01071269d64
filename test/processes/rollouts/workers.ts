import { fork } from 'node:child_process'
import { join } from 'node:path'
import { expect, onTestFinished } from 'vitest'
import { startNats } from '../../../infra/servers/nats.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { cleanEnvironment, ended, Guard, startOptions } from '../../../infra/servers/process.ts'
import { query } from '../../../infra/servers/query.ts'
import { createReplica } from './group.ts'

type Variables = Readonly<Record<'VERDICT_NATS_URL' | 'SHOP_URL' | 'BILLING_URL', string>>

/** Starts the servers that `worker.ts` needs, and returns their addresses. */
export async function startServers(stack: AsyncDisposableStack): Promise<Variables> {
  const nats = stack.use(await startNats())
  const postgres = stack.use(await startPostgres())
  await (await createReplica(nats.url, stack)).start()
  const create = async (name: string): Promise<string> => {
    const url = new URL(name, postgres.url).href
    await query(postgres, `create database ${name}`)
    await query({ url }, 'create table entry (id int)')
    return url
  }
  return { VERDICT_NATS_URL: nats.url, SHOP_URL: await create('shop'), BILLING_URL: await create('billing') }
}

/** Sends SIGTERM to a busy worker, and lets the work continue once the shutdown waits, unless the listener `hangs`. */
export async function terminateWorker(
  variables: Variables & { readonly FROM_PARTS?: 'yes' },
  listener: 'none' | 'exits' | 'returns' | 'hangs' | 'leads' | 'watches',
): Promise<{ readonly code: number | null; readonly log: string }> {
  const env = cleanEnvironment({ ...variables, LISTENER: listener })
  const child = fork(join(import.meta.dirname, 'worker.ts'), { env, execArgv: [...startOptions], silent: true })
  const guard = new Guard('KILL')
  guard.watch(child)
  void ended(child).then(() => guard.release())
  onTestFinished(() => void child.kill('SIGKILL'))
  const closed = new Promise((resolve) => child.once('close', resolve))
  let log = ''
  child.stderr?.on('data', (text) => (log += text))
  child.once('message', () => child.kill('SIGTERM'))
  await expect.poll(() => log, { timeout: 60_000 }).toContain('Verdict is shutting down')
  if (listener !== 'hangs') child.send('continue')
  await closed
  return { code: child.exitCode, log }
}
