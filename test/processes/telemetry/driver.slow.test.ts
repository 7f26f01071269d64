import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { createConnection } from 'mysql2/promise'
import { expect, test } from 'vitest'
import { mariaDbPrograms, mysqlPrograms, startMysql } from '../../../infra/servers/mysql.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { startOptions } from '../../../infra/servers/process.ts'
import { query } from '../../../infra/servers/query.ts'

interface ExportedSpan {
  readonly id: string
  readonly parent?: string
  readonly name: string
  readonly kind: string
  readonly scope: string
  readonly attributes?: Readonly<Record<string, string>>
}

const folder = join(import.meta.dirname, 'driver')

/** The spans of a program in a separate process, whose driver is instrumented before it is loaded. */
async function spansOf(url: string, options: object, program = 'service.ts'): Promise<readonly ExportedSpan[]> {
  const instrumented = ['--import', join(folder, 'instrumentation.ts')]
  const args = [...startOptions, ...instrumented, join(folder, program), url]
  const { stdout } = await promisify(execFile)(process.execPath, args, {
    timeout: 30_000,
    env: { ...process.env, DRIVER_OPTIONS: JSON.stringify(options) },
  })
  return stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as ExportedSpan)
}

// To add its comment, the instrumentation replaces each query object by a plain copy.
test.each([{}, { addSqlCommenterCommentToQueries: true }])(
  "the driver's spans are children of the operation, and do not duplicate Verdict's spans, with %j",
  async (options) => {
    const server = await startPostgres()
    try {
      await query(server, "create table account as select 'a' || n as id, 100 as cents from generate_series(1, 2) n")
      const spans = await spansOf(server.url, options)
      const childrenOf = (name: string): readonly string[] => {
        const [parent] = spans.filter((span) => span.name === name && span.kind === 'SERVER')
        return spans.filter((span) => parent !== undefined && span.parent === parent.id).map((span) => span.name)
      }
      expect(childrenOf('payments/charge').toSorted()).toEqual([
        'open',
        'pg.query:SELECT postgres',
        'pg.query:SELECT postgres',
        'pg.query:UPDATE postgres',
        'user',
      ])
      expect(childrenOf('payments/prepare')).toEqual(['INSERT verdict.branch', 'PREPARE TRANSACTION'])
      expect(childrenOf('payments/outcome')).toEqual(['COMMIT PREPARED'])
      const driver = spans.filter(({ scope }) => scope === '@opentelemetry/instrumentation-pg').map(({ name }) => name)
      expect(driver.toSorted()).toEqual([
        'pg.query:SELECT postgres',
        'pg.query:SELECT postgres',
        'pg.query:UPDATE postgres',
      ])
    } finally {
      await server.stop()
    }
  },
)

/** Checks that the driver has exported the statements of `whole-life.ts` below their operations, and nothing else. */
function expectOnlyStatementsOfService(spans: readonly ExportedSpan[]): void {
  const ofDriver = spans.filter(({ scope }) => scope.startsWith('@opentelemetry/instrumentation-'))
  const lines = ofDriver.map(({ name, parent, attributes }) => {
    return `${spans.find(({ id }) => id === parent)?.name}: ${attributes?.['db.query.text'] ?? name}`
  })
  expect([...new Set(lines)].toSorted()).toEqual([
    'payments/charge: select 1',
    'payments/charge: update account set cents = cents - 1',
    'payments/remind: select 2',
  ])
  const secret = 'private@example.com'
  for (const form of [secret, Buffer.from(secret).toString('hex')]) expect(JSON.stringify(spans)).not.toContain(form)
}

test("the instrumentation of pg exports none of Verdict's statements, from startup to shutdown", async () => {
  const server = await startPostgres()
  try {
    await query(server, 'create table account as select 100 as cents')
    expectOnlyStatementsOfService(await spansOf(server.url, { enhancedDatabaseReporting: true }, 'whole-life.ts'))
    expect(await query(server, 'select distinct name from verdict.schedule')).toEqual([{ name: 'tidy' }])
  } finally {
    await server.stop()
  }
})

const programs = mariaDbPrograms() ?? mysqlPrograms()

test.runIf(programs)(
  "the instrumentation of mysql2 exports none of Verdict's statements, from startup to shutdown",
  async () => {
    if (programs === undefined) return
    await using server = await startMysql(programs)
    const admin = await createConnection({ uri: server.url, multipleStatements: true })
    await admin.query('create database shop; create table shop.account as select 100 as cents')
    await admin.end()
    expectOnlyStatementsOfService(await spansOf(`${server.url}/shop`, { maskStatement: false }, 'whole-life.ts'))
  },
)
