import { execFile } from 'node:child_process'
import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { cleanEnvironment, nodeCommand } from '../../../infra/servers/process.ts'
import { startCoordinators } from '../../lab/bench/common/coordinators.ts'

/** Reads the table of changes. Its second column has entries such as "`Readable`: `on`, `pipe`". */
function listedChanges(): Record<string, string[]> {
  const page = readFileSync(join(import.meta.dirname, '../../../docs/internals/private-members.md'), 'utf8')
  const [section = ''] = /^## What Verdict changes in a process\n.*?^## /ms.exec(page) ?? []
  const changes: Record<string, string[]> = {}
  let moment = ''
  for (const [, first = '', entries = ''] of [...section.matchAll(/^\|([^|]*)\|([^|]*)\|/gm)].slice(2)) {
    moment = first.trim() || moment
    for (const entry of entries.split(';')) {
      const [owner, ...members] = entry.replace('Channels', '`channel`').match(/(?<=`)[\w.:]+(?=`)/g) ?? []
      changes[moment] = [...(changes[moment] ?? []), ...members.map((member) => `${owner} ${member}`)]
    }
  }
  return changes
}

const sorted = (changes: Record<string, string[]>) =>
  Object.entries(changes).map(([moment, names]) => [moment, [...new Set(names)].toSorted()])

test('the manual lists what Verdict changes in a process, and when', async () => {
  await using stack = new AsyncDisposableStack()
  const { path } = stack.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-inventory-')))
  const [{ cluster }, server] = [await startCoordinators(stack, path, true), stack.use(await startPostgres())]
  const env = cleanEnvironment({ DATABASE_URL: server.url, VERDICT_NATS_URL: await cluster.addressFor('orders') })
  const [node = '', ...args] = nodeCommand('test/processes/bystanders/inventory.ts')
  const { stdout } = await promisify(execFile)(node, args, { env, timeout: 50_000 })
  expect(sorted(JSON.parse(stdout.trim().split('\n').at(-1) ?? ''))).toEqual(sorted(listedChanges()))
}, 60_000)
