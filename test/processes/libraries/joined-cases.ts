import { connect, type Verdict } from '@verdict/client'
import { defineParticipant } from '@verdict/participant'
import { type InProcess, startInProcess } from '@verdict/testing'
import pg from 'pg'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { TestDatabase } from '../../../packages/postgres/test/test-database.ts'
import { type AddNote, type JoinedService, joinedServices, type Load, tables } from './joined-services.ts'

/** Defines the tests in which the code that a service has takes part as it is, with the libraries that `load` finds. */
export function testJoinedServices(load: Load, except: readonly string[] = []): void {
  let testDb: TestDatabase
  let db: pg.Client
  let verdict: InProcess
  let client: Verdict
  beforeAll(async () => {
    testDb = await TestDatabase.make()
    db = new pg.Client(testDb.server.url)
    await db.connect()
    await db.query(tables)
    verdict = await startInProcess()
    client = await connect({ world: verdict.world, owner: 'test' })
  })
  afterAll(async () => {
    await client.close()
    await verdict.stop()
    await db.end()
    await testDb[Symbol.asyncDispose]()
  })

  beforeAll(() => {
    const warnings: (Error & { code?: string })[] = []
    const collect = (warning: Error): void => void warnings.push(warning)
    process.on('warning', collect)
    return () => {
      process.off('warning', collect)
      expect(warnings.filter(({ code }) => code === 'VERDICT_LIBRARY_CHANGED')).toEqual([])
    }
  })

  const fail = (): never => {
    throw new Error('no')
  }

  describe.each(Object.entries(joinedServices).filter(([name]) => !except.includes(name)))('%s', (name, make) => {
    let service: JoinedService
    let add: AddNote
    let transaction: JoinedService['transaction']
    let run: (work: () => Promise<unknown>) => Promise<'committed' | 'aborted'>
    beforeAll(async () => {
      service = await make(load, testDb.server.url)
      ;({ add, transaction } = service)
      const participant = defineParticipant({ name: name.replaceAll('.', '-'), resource: service.resource })
      const serving = await participant.serve({ world: verdict.world, onEvent() {} })
      run = async (work) => {
        try {
          await client.transaction((tx) => tx.local(participant, async () => void (await work())))
          return 'committed'
        } catch (error) {
          expect(error).toMatchObject({ code: 'transaction-aborted' })
          return 'aborted'
        }
      }
      return async () => {
        await serving.stop()
        await service.end()
      }
    })

    beforeEach(() => db.query('delete from note; delete from account'))
    const texts = 'select text from note union all select id from account order by text'
    const notes = async (): Promise<string> =>
      (await db.query<{ text: string }>(texts)).rows.map(({ text }) => text).join(' ')

    test('works outside of transactions as before', async () => {
      await add('a')
      await transaction((put) => put('b'))
      expect(await notes()).toBe('a b')
    })

    const cases: Readonly<Record<string, readonly [() => Promise<unknown>, 'committed' | 'aborted', string]>> = {
      'a write, and a refusal': [() => add('a').then(fail), 'aborted', ''],
      'a write': [() => add('a'), 'committed', 'a'],
      'a transaction of the library': [
        () => transaction(async (put) => [await put('a'), await put('b')]),
        'committed',
        'a b',
      ],
      'one that fails, and is caught': [
        async () => {
          await add('a')
          await transaction((put) => put('b').then(fail)).catch(() => undefined)
        },
        'committed',
        'a',
      ],
      'two writes side by side': [() => Promise.all([add('a'), add('b')]), 'committed', 'a b'],
      'two transactions side by side': [
        () => Promise.all([transaction((put) => put('a')), transaction((put) => put('b'))]),
        'committed',
        'a b',
      ],
      'a duplicate that is caught': [
        async () => {
          await add('a')
          await transaction((put) => put('a')).catch(() => undefined)
          await add('b')
        },
        'committed',
        'a b',
      ],
      // What cannot be had on one connection is refused as a whole, and never half done.
      'a write beside an open transaction': [
        () => transaction(async (put) => [await put('a'), await add('b')]),
        'aborted',
        '',
      ],
      'a transaction begun within another one': [
        () => transaction(async (put) => [await put('a'), await transaction((inner) => inner('b'))]),
        'aborted',
        '',
      ],
      'a write beside a transaction that is rolled back': [
        () =>
          transaction(async (put) => {
            await put('a')
            await add('b')
            fail()
          }).catch(() => undefined),
        'aborted',
        '',
      ],
      'two transactions side by side, one of them a duplicate': [
        async () => {
          await add('a')
          await Promise.allSettled([transaction((put) => put('a')), transaction((put) => put('b'))])
        },
        'committed',
        'a b',
      ],
      'a part of a transaction that is rolled back': [
        async () => {
          await add('a')
          await service.nested?.((put) => put('b').then(fail))
        },
        'committed',
        'a',
      ],
      'a write that is not awaited': [async () => void Promise.allSettled([add('a')]), 'committed', 'a'],
      'a duplicate that is not awaited': [
        () => add('a').then(() => void Promise.allSettled([add('a')])),
        'aborted',
        '',
      ],
    }

    test.each(Object.entries(cases))('%s', async (_, [work, outcome, left]) => {
      expect([await run(work), await notes()]).toEqual([outcome, left])
    })

    test('a write beside a part that is rolled back', async () => {
      const { nested } = service
      if (!nested) return
      const work = () =>
        nested((put) =>
          put('a')
            .then(() => add('b'))
            .then(fail),
        )
      expect([await run(work), await notes()]).toEqual(['aborted', ''])
    })

    test('a Verdict transaction inside a transaction of the library, which might roll back earlier writes', async ({
      skip,
    }) => {
      skip(!service.isNoticed, 'the library does not show where its transactions are')
      const inside = (put: AddNote) => put('a').then(() => client.transaction(() => add('b')))
      await expect(transaction(inside)).rejects.toMatchObject({ code: 'nested-transaction' })
      expect(await notes()).toBe('')
    })

    test('interleaved statements of several transactions each run in the right transaction', async () => {
      const works = Array.from({ length: 6 }, (_, n) => async () => {
        for (const m of [0, 1, 2]) await Promise.all([add(`${n}${m}`), new Promise(setImmediate)])
        await transaction(async (put) => [await put(`${n}3`), await put(`${n}4`)])
        if (n % 2 === 1) fail()
      })
      const outcomes = await Promise.all(works.map(run))
      expect(outcomes.join(' ')).toBe('committed aborted committed aborted committed aborted')
      expect(await notes()).toBe([0, 2, 4].flatMap((n) => [0, 1, 2, 3, 4].map((m) => `${n}${m}`)).join(' '))
    })
  })
}
