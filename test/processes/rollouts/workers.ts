import { fork } from 'node:child_process'
import { join } from 'node:path'
import { expect, onTestFinished } from 'vitest'
import { startDatabases } from '../../../infra/servers/fixture.ts'
import { startNats } from '../../../infra/servers/nats.ts'
import { cleanEnvironment, ended, Guard, startOptions } from '../../../infra/servers/process.ts'
import { createReplica } from './group.ts'

type Variables = Readonly<Record<'VERDICT_NATS_URL' | 'SHOP_URL' | 'BILLING_URL', string>>

/** Starts the servers that `worker.ts` needs, and returns their addresses. */
export async function startServers(stack: AsyncDisposableStack): Promise<Variables> {
  const nats = stack.use(await startNats())
  const { shop, billing } = await startDatabases(stack, ['shop', 'billing'], { schema: 'create table entry (id int)' })
  await (await createReplica(nats.url, stack)).start()
  return { VERDICT_NATS_URL: nats.url, SHOP_URL: shop.url, BILLING_URL: billing.url }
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
