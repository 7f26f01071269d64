// Each case renames a private member in the source of a real package, as a new version might, and starts Verdict on it.
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { TestDatabase } from '../../../packages/postgres/test/test-database.ts'

/** A part of the path of a package's files, the member, and how the warning names it if that differs. */
const changes: readonly (readonly [path: string, member: string, part?: string])[] = [
  ['/pg-pool/', '_pendingQueue', 'the queue of its pool'],
  ['/pg/', '_pulseQueryQueue'],
  ['/pg/', '_rowMode'],
  ['/mysql2/', '_removeConnection'],
  ['/mysql2/', '_pool'],
  ['/mysql2/', 'parseUrl'],
  ['/knex/', '__knex__disposed'],
  ['/typeorm/', 'databaseConnection'],
  ['/typeorm/', 'executeEntitiesAndRawResults'],
  ['/@mikro-orm/', 'replicas'],
  ['/@prisma/client/', '_globalOmit'],
  ['/undici/', 'factory'],
  ['/@nestjs/', '__exceptionFilters__'],
  ['/@nestjs/', 'settlementSignal', 'settlementSignal.asPromise'],
]

test.each([
  ['unchanged packages cause no warning', []],
  ['each renamed member causes one warning, and the service still starts', changes],
])(
  '%s',
  async (_, renamed) => {
    await using database = await TestDatabase.make()
    const program = join(import.meta.dirname, 'programs/renamed-members.ts')
    const args = ['--conditions=@verdict/source', program, database.server.url, JSON.stringify(renamed)]
    const { stderr } = await promisify(execFile)(process.execPath, args, { timeout: 170_000 })
    const parts = [...stderr.matchAll(/\[VERDICT_LIBRARY_CHANGED\].*?\((.*?)\)/g)].map(([, part = '']) => part)
    expect(parts.toSorted()).toEqual(renamed.map(([, member, part = member]) => part).toSorted())
  },
  180_000,
)
