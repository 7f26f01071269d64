import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'vitest'
import type { Process } from '../../../infra/servers/process.ts'
import { replicaInGroup } from '../../../infra/servers/verdict.ts'
import { verdictUnder } from '../../../packages/cli/test/replica/replica.ts'

/** Creates a group of one replica, and returns its process, which is not started yet. */
export async function createReplica(servers: string, stack: AsyncDisposableStack): Promise<Process> {
  const folder = join(stack.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-releases-'))).path, 'group')
  const environment = { VERDICT_NATS_URL: servers }
  const words = ['group', 'init', '--name', 'main', '--replicas', 'n1', '--folder', folder]
  expect(await verdictUnder(environment, ...words)).toMatchObject({ code: 0 })
  return stack.use(replicaInGroup(folder, 'n1', environment))
}
