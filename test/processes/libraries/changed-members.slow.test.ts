// Each case renames a private member in the source of a real package, as a new version might, and starts Verdict on it.
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { TestDatabase } from '../../../packages/postgres/test/test-database.ts'

/** A part of the path of a package's files, the member, and how the message names it if that differs. */
type Change = readonly [path: string, member: string, part?: string]

const harmless: readonly Change[] = [
  ['/pg-pool/', '_pendingQueue', 'the queue of its pool'],
  ['/pg/', '_pulseQueryQueue'],
  ['/mysql2/', '_pool'],
  ['/mysql2/', 'parseUrl'],
  ['/typeorm/', 'executeEntitiesAndRawResults'],
  ['/@nestjs/', '__exceptionFilters__'],
  ['/@nestjs/', 'settlementSignal', 'settlementSignal.asPromise'],
]

const unsafe: readonly Change[] = [
  ['/mysql2/', '_removeConnection'],
  ['/knex/', '__knex__disposed'],
  ['/typeorm/', 'databaseConnection'],
  ['/@mikro-orm/', 'replicas'],
  ['/@prisma/client/', '_globalOmit'],
  ['/undici/', 'factory'],
]

const partsOf = (changes: readonly Change[]): string[] => changes.map(([, member, part = member]) => part).toSorted()

const partsIn = (output: string): string[] =>
  [...output.matchAll(/Verdict relies on \((.*?)\)/g)].map(([, part = '']) => part).toSorted()

test.each<[string, readonly Change[], readonly Change[]]>([
  ['unchanged packages cause no warning', [], []],
  ['each harmless change causes one warning, and the service still starts', harmless, []],
  ['each change that can make data wrong refuses the start', [], unsafe],
  ['a change of pg that can make data wrong refuses every start on it', [], [['/pg/', '_rowMode']]],
])(
  '%s',
  async (_, warned, refused) => {
    await using database = await TestDatabase.make()
    const program = join(import.meta.dirname, 'programs/renamed-members.ts')
    const args = ['--conditions=@verdict/source', program, database.server.url, JSON.stringify([...warned, ...refused])]
    const { stdout, stderr } = await promisify(execFile)(process.execPath, args, { timeout: 170_000 })
    expect(partsIn(stderr)).toEqual(partsOf(warned))
    expect([...new Set(partsIn(stdout))]).toEqual(partsOf(refused))
    if (refused.length === 0) expect(stdout).toBe('')
  },
  180_000,
)
