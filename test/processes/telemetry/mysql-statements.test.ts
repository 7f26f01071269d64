/** Watches `mysql2` in the ways of tracers that ignore OpenTelemetry's context, such as `dd-trace`. */
import type { OperationContract } from '@verdict/protocol'
import { startInProcess } from '@verdict/testing'
import { Connection } from 'mysql2'
import { createPool } from 'mysql2/promise'
import { startService } from 'verdict'
import { expect, test, vi } from 'vitest'
import { mariaDbPrograms } from '../../../infra/servers/mysql.ts'
import { startMysqlDatabase } from '../../../infra/servers/mysql-database.ts'

interface Driver {
  query(statement: unknown): unknown
  addCommand(command: { readonly sql?: string }): unknown
}

interface Shop {
  readonly name: string
  readonly operations: { readonly mail: OperationContract<string, void> }
}

const programs = mariaDbPrograms()

// With compression, no statements are sent as a group.
test.for([false, true])("a tracer sees none of Verdict's statements (compress: %s)", async (compress, { skip }) => {
  if (programs === undefined) return skip('the server is not available')
  await using stack = new AsyncDisposableStack()
  const { url } = stack.adopt(await startMysqlDatabase(programs, 'shop'), (server) => server.stop())
  const database = stack.adopt(createPool({ uri: url, compress }), (pool) => pool.end())
  database.on('connection', (one) => one.query('set session transaction isolation level read committed'))
  stack.use(await startInProcess())
  const mail = vi.fn<(address: string) => void>()
  const operations = { mail: (address: string) => mail(address) }
  const service = stack.use(await startService({ name: 'shop', database, operations, callers: ['shop'], signals: [] }))
  const driver = Connection.prototype as unknown as Driver
  using query = vi.spyOn(driver, 'query')
  using addCommand = vi.spyOn(driver, 'addCommand')

  await service.transaction(
    async (tx) => {
      await database.query('select 42')
      tx.after<Shop>('shop').mail('ann@example.com')
      return 'a stored value'
    },
    { idempotencyKey: 'order-1' },
  )
  await expect.poll(() => mail.mock.calls).toEqual([['ann@example.com']])

  const queries = query.mock.calls.map(([statement]) => Object(statement).sql ?? statement)
  const commands = addCommand.mock.calls.flatMap(([one]) => (one.constructor.name === 'Query' ? [one.sql] : []))
  for (const texts of [queries, commands]) {
    expect(texts).toContain('select 42')
    expect(texts.filter((text) => /verdict/.test(text))).toEqual([])
  }
})
