import 'reflect-metadata'
import { Logger, Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { TypeOrmModule } from '@nestjs/typeorm'
import type { Pool } from 'mysql2'
import { DataSource, type DataSourceOptions, type QueryRunner } from 'typeorm'
import { connect, defineParticipant, refuse } from 'verdict'
import { mysql } from 'verdict/mysql'
import { VerdictModule } from 'verdict/nestjs'
import { postgres } from 'verdict/postgres'
import { memoryResource, startInProcess } from 'verdict/testing'
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest'
import { type MysqlPrograms, mariaDbPrograms, mysqlPrograms, startMysql } from '../../../infra/servers/mysql.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'

class AddName1700000000000 {
  async up(runner: QueryRunner): Promise<void> {
    await runner.query('alter table account add column name text')
  }

  async down(): Promise<void> {}
}

const definePayments = (source: DataSource) =>
  defineParticipant({
    name: 'payments',
    resource: (source.options.type === 'postgres'
      ? postgres(source)
      : mysql(source, { allowRepeatableRead: true })) as ReturnType<typeof postgres>,
    operations: {
      charge: async (cents: number) => void (await source.query(`update account set cents = cents - ${cents}`)),
    },
  })

const withParticipant = (useFactory: typeof definePayments) =>
  VerdictModule.forRootAsync({
    useFactory: () => ({ name: 'payments' }),
    participant: { inject: [DataSource], useFactory },
  })

/**
 * Leaves a prepared branch of `payments` without an instance, as a crash does. The transaction then gets its outcome.
 */
async function leavePreparedBranch(stack: AsyncDisposableStack, source: DataSource, outcome: string): Promise<void> {
  const gate = Promise.withResolvers<void>()
  const other = defineParticipant({
    name: 'other',
    resource: memoryResource(),
    operations: { wait: () => gate.promise },
  })
  stack.use(await startInProcess({ participants: { other } }))
  const before = await definePayments(source).serve({ settings: { drainMs: 10 } })
  const client = stack.use(await connect({ owner: 'checkout' }))
  const calls = [
    client.call<ReturnType<typeof definePayments>>('payments').charge(30),
    client.call<typeof other>('other').wait(),
  ]
  const sale = client.submit(calls, { budgetMs: 60_000 }).catch(() => undefined)
  stack.defer(async () => void (await sale))
  await expect.poll(() => before.counters.prepared, { timeout: 30_000 }).toBe(1)
  await before.stop()
  if (outcome === 'committed') gate.resolve()
  else gate.reject(refuse('sold-out'))
}

/** On MySQL, sets the level with a listener of the pool, which exists only after the migrations have run. */
async function dataSourceFactory(options?: DataSourceOptions): Promise<DataSource> {
  const source = await new DataSource(options as DataSourceOptions).initialize()
  if (source.options.type === 'postgres') return source
  const pool: Pool = Reflect.get(source.driver, 'pool')
  pool.on('connection', (one) => one.query('set session transaction isolation level read committed'))
  return source
}

async function start(options: DataSourceOptions, verdict: ReturnType<typeof VerdictModule.forRoot>) {
  const useFactory = () => ({ ...options, migrations: [AddName1700000000000], migrationsRun: true })
  const typeOrm = TypeOrmModule.forRootAsync({ useFactory, dataSourceFactory })
  class App {}
  Module({ imports: [typeOrm, verdict] })(App)
  const app = await NestFactory.createApplicationContext(App, { logger: false, abortOnError: false })
  return { [Symbol.asyncDispose]: () => app.close() }
}

async function startMysqlServer(programs: MysqlPrograms | undefined) {
  const server = await startMysql(programs as MysqlPrograms)
  const root = await new DataSource({ type: 'mysql', url: `${server.url.replace(/\/$/, '')}/mysql` }).initialize()
  await root.query('create database shop')
  await root.destroy()
  return { url: new URL('/shop', server.url).href, stop: () => server.stop() }
}

const [ofMysql, ofMariaDb] = [mysqlPrograms(), mariaDbPrograms()]
const servers = [
  { type: 'postgres', start: startPostgres, isInstalled: true },
  { type: 'mysql', start: () => startMysqlServer(ofMysql), isInstalled: ofMysql !== undefined },
  { type: 'mariadb', start: () => startMysqlServer(ofMariaDb), isInstalled: ofMariaDb !== undefined },
] as const

afterEach(() => vi.restoreAllMocks())

for (const { type, start: startServer, isInstalled } of servers) {
  describe.runIf(isInstalled)(
    `a Nest application that restarts with a prepared branch and migrationsRun on ${type}`,
    () => {
      const resources = new AsyncDisposableStack()
      let options: DataSourceOptions
      let source: DataSource

      beforeAll(async () => {
        const server = resources.adopt(await startServer(), (one) => one.stop())
        options = { type, url: server.url } as DataSourceOptions
        source = resources.adopt(await new DataSource(options).initialize(), (one) => one.destroy())
      })
      afterAll(() => resources.disposeAsync())

      async function crash(outcome: string): Promise<AsyncDisposableStack> {
        await source.query('drop table if exists account, migrations')
        await source.query('create table account (id int primary key, cents int)')
        await source.query('insert into account values (1, 100)')
        const stack = new AsyncDisposableStack()
        await leavePreparedBranch(stack, source, outcome)
        return stack
      }

      test('commits the branch of a committed transaction, completes its migration and accepts calls', async () => {
        await using stack = await crash('committed')
        const warn = vi.spyOn(Logger.prototype, 'warn')
        const verdict = withParticipant(definePayments)
        stack.use(await start(options, verdict))
        expect(warn).toHaveBeenCalledWith(expect.stringContaining('prepared branches of payments (1 found)'))
        await using client = await connect<{ payments: ReturnType<typeof definePayments> }>({ owner: 'checkout' })
        await client.transaction((tx) => tx.on('payments').charge(1))
        expect(await source.query('select cents, name from account')).toEqual([{ cents: 69, name: null }])
      })

      test('rolls back the branch of an aborted transaction, also if the options depend on the DataSource', async () => {
        await using stack = await crash('aborted')
        const useFactory = (injected: DataSource) => ({ name: 'payments', database: injected })
        stack.use(await start(options, VerdictModule.forRootAsync({ inject: [DataSource], useFactory })))
        expect(await source.query('select cents, name from account')).toEqual([{ cents: 100, name: null }])
      })

      test.runIf(type === 'postgres')(
        'logs the cause and the remedy if the participant cannot be created early',
        async () => {
          await using stack = await crash('committed')
          const error = vi.spyOn(Logger.prototype, 'error')
          const useFactory = (injected: DataSource) => {
            if (!injected.options.migrationsRun) throw new Error('Not ready.')
            return definePayments(injected)
          }
          const starting = start(options, withParticipant(useFactory))
          await vi.waitFor(
            () => expect(error).toHaveBeenCalledWith(expect.stringMatching(/Not ready.*option migrate/)),
            30_000,
          )
          // Any other instance releases the locks, too.
          stack.use(await definePayments(source).serve({ migrate: () => starting }))
          stack.use(await starting)
        },
      )
    },
  )
}
