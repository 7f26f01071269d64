import { spawn } from 'node:child_process'
import { startNats } from '../../../infra/servers/nats.ts'
import { ended, Guard, lineOf } from '../../../infra/servers/process.ts'
import type { newProject } from './new-project.ts'

/**
 * Creates a group of one replica in a user's project, starts it with this Node, and returns the output of
 * `verdict status`.
 */
export async function statusOfNewReplica(user: ReturnType<typeof newProject>, node: string): Promise<object> {
  await using nats = await startNats()
  await user.run('npx', 'verdict', 'group', 'init', '--name', 'main', '--replicas', 'n1', '--folder', 'group')
  const env = {
    PATH: process.env['PATH'],
    VERDICT_REPLICA: 'n1',
    VERDICT_GROUP_FILE: user.path('group/manifest.json'),
    VERDICT_DATA_FOLDER: user.path('group/n1'),
    VERDICT_NATS_URL: nats.url,
    VERDICT_HTTP_PORT: '0',
  }
  const program = user.path('node_modules/verdict/dist/bin.cjs')
  const replica = spawn(node, [program, 'replica'], { env, stdio: ['ignore', 'pipe', 'inherit'] })
  const guard = new Guard('KILL')
  guard.watch(replica)
  try {
    await lineOf(replica.stdout, /"serving"/, 'The replica')
    return JSON.parse(await user.run('npx', 'verdict', 'status', '--servers', nats.url, '--json'))
  } finally {
    replica.kill('SIGTERM')
    await ended(replica)
    guard.release()
  }
}
