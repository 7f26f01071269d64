import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import {
  copiesFromClient,
  functionsIn,
  hasSeveralStatements,
  labelOf,
  transactionCommand,
} from '../src/branch/statement.ts'
import { TestDatabase } from './test-database.ts'

test.each([
  ['commit', 'COMMIT'],
  [';commit', 'COMMIT'],
  [';; /* a /* nested */ comment */ ; End', 'END'],
  ['-- done\rcommit', 'COMMIT'],
  ['-- done\ncommit and chain', 'COMMIT'],
  ["prepare -- it\n transaction 'x'", 'PREPARE TRANSACTION'],
  ["commit prepared 'x'", 'COMMIT PREPARED'],
  ["rollback prepared 'x'", 'ROLLBACK PREPARED'],
  ['rollback /* all */ and chain', 'ROLLBACK'],
  ['start transaction', 'START'],
  ['rollback to savepoint one', undefined],
  ['rollback /* a part */ work to one', undefined],
  ['prepare x as select 1', undefined],
  ['-- commit', undefined],
  ['select 1 -- ; commit', undefined],
  ['committed', undefined],
  ['/* open', undefined],
])('%j is read as the server reads it', (text, command) => {
  expect(transactionCommand(text)).toBe(command)
})

test.each([
  ['begin', false],
  [' ; begin /* ; select 1 */ ; -- ; select 1\n;', false],
  ['begin isolation level serializable, read only;', false],
  ['begin;select 1', true],
  ['/* */ begin -- ;\r;/* */ select 1', true],
  ['begin /* a /* nested */ comment */; commit', true],
])('whether %j has several statements is known: %s', (text, several) => {
  expect(hasSeveralStatements(text)).toBe(several)
})

test('functions of a query are found, and similar text does no harm', () => {
  expect(
    functionsIn('select count(*), pg_notify($1, $2), "My F"(1) from a where b in (1) and exists (select 1)'),
  ).toEqual(['pg_notify', 'My F'])
})

test('a relational query of Drizzle calls no function that needs a look-up', () => {
  const tags = "select coalesce(json_agg(json_build_array(tag.name)), '[]'::json) as data from tag"
  expect(functionsIn(`select post.id, tags.data from post left join lateral (${tags}) tags on true`)).toEqual([])
})

test('a file in a literal is scanned once', () => {
  expect(functionsIn(`select store('${'a'.repeat(200_000)}')`)).toEqual(['store'])
})

test.each([
  ['copy t from stdin', true],
  ['/* all */ COPY t (a, b) FROM\nSTDIN csv', true],
  ['copy t to stdout', false],
  ["select 'copy from stdin'", false],
])('whether %j expects rows from the client is known before it is sent', (text, expected) => {
  expect(copiesFromClient(text)).toBe(expected)
})

test('a label has no value of the user in it', () => {
  expect(labelOf("  update\n account set name = 'Ada'")).toBe('update account set name =')
})

describe('the guard and the server', () => {
  let testDb: TestDatabase
  let client: pg.Client
  beforeAll(async () => {
    testDb = await TestDatabase.make()
    client = new pg.Client({ connectionString: testDb.server.url })
    await client.connect()
  })
  afterAll(async () => {
    await client.end()
    await testDb[Symbol.asyncDispose]()
  })

  test('the guard refuses each statement that ends or replaces a transaction at the server', async () => {
    const fronts = [
      '',
      ';',
      ' ',
      '\r',
      '\f',
      '-- x\r',
      '-- x\n',
      '/**/',
      '/* /* */ -- */',
      ';;\t',
      '\u00a0',
      '\v',
      '--\r\n',
      '/*\n*/;',
    ]
    const commands = [
      'commit',
      'END',
      'abort',
      'rollback',
      'commit and chain',
      'rollback and no chain',
      'select 1',
      'savepoint s',
      'rollback to s',
    ]
    const gaps = [' ', '\t', '/* */', '--\r', '\n;']
    const transaction = async (): Promise<string | undefined> => {
      const { rows } = await client.query<{ mark: string }>("select current_setting('verdict.mark', true) as mark")
      return rows[0]?.mark
    }
    const passed: string[] = []
    for (const front of fronts) {
      for (const back of fronts.slice(0, 6)) {
        for (const command of commands) {
          const gap = gaps[(front.length + back.length + command.length) % gaps.length] ?? ' '
          const text = `${front}${back}${command.replace(' ', gap)}`
          await client.query("begin; set local verdict.mark = 'ours'; savepoint s")
          const failed = await client.query({ text, queryMode: 'extended' } as pg.QueryConfig).then(
            () => false,
            () => true,
          )
          const isOurs = failed || (await transaction()) === 'ours'
          await client.query('rollback')
          if (!isOurs && transactionCommand(text) === undefined) passed.push(text)
        }
      }
    }
    expect(passed).toEqual([])
  })
})
