import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { lmdb } from '@verdict/lmdb'
import { mysql } from '@verdict/mysql'
import { defineParticipant, type Resource } from '@verdict/participant'
import { postgres } from '@verdict/postgres'
import { expect, test } from 'vitest'
import { isInstalled, startDatabase } from '../../../infra/servers/fixture.ts'
import { startInProcess } from '../src/index.ts'

test.for(['LMDB', 'PostgreSQL', 'MariaDB'] as const)(
  'runSchedule runs the same time again in a later test on %s',
  async (kind, { skip }) => {
    if (kind !== 'LMDB' && !isInstalled(kind)) skip(`${kind} is not available.`)
    await using end = new AsyncDisposableStack()
    const { path } = end.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-schedule-')))
    const url = kind === 'LMDB' ? '' : (await startDatabase(end, { kind })).url
    const resources: Record<typeof kind, () => Resource<object>> = {
      LMDB: () => lmdb({ path, durability: 'weak' }),
      PostgreSQL: () => postgres({ connectionString: url }),
      MariaDB: () => mysql({ uri: url, allowRepeatableRead: true }),
    }
    const time = new Date('2026-01-01T03:00:00Z')
    for (let run = 0; run < 2; run += 1) {
      const closed: unknown[] = []
      const books = defineParticipant({
        name: 'books',
        resource: resources[kind](),
        operations: { close: (_: undefined, { dueAt }) => void closed.push(dueAt) },
        schedules: { close: '0 3 29 2 *' },
      })
      await using verdict = await startInProcess({ participants: { books } })
      await verdict.runSchedule('books', 'close', time)
      expect(closed).toEqual([time])
    }
  },
)
