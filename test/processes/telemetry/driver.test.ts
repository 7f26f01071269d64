import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { startPostgres } from '../../../infra/postgres.ts'
import { query } from '../../../infra/query.ts'

interface Told {
  readonly id: string
  readonly parent?: string
  readonly name: string
  readonly kind: string
  readonly scope: string
}

const folder = join(import.meta.dirname, 'driver')

/** The spans of one transaction in a process of its own, whose driver is instrumented before anything of it is loaded. */
async function spansOf(url: string, options: object): Promise<readonly Told[]> {
  const instrumented = ['--import', join(folder, 'instrumentation.ts')]
  const args = ['--conditions=@verdict/source', ...instrumented, join(folder, 'service.ts'), url]
  const { stdout } = await promisify(execFile)(process.execPath, args, {
    timeout: 30_000,
    env: { ...process.env, DRIVER_OPTIONS: JSON.stringify(options) },
  })
  return stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as Told)
}

// To add its comment, the instrumentation replaces each query object by a plain copy.
test.each([{}, { addSqlCommenterCommentToQueries: true }])(
  "the driver's own spans are parts of the operation, and say nothing twice that Verdict's say, with %j",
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
