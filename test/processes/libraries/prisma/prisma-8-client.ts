import { createRequire } from 'node:module'
import type pg from 'pg'

interface Account {
  readonly id: string
  readonly cents: number
}

interface Accounts {
  create(account: Account): Promise<Account>
  createAll(accounts: readonly Account[]): PromiseLike<Account[]>
  where(filter: Partial<Account>): Accounts
  forUpdate(): Accounts
  first(): Promise<Account | null>
  all(): PromiseLike<Account[]> & AsyncIterable<Account>
}

/** The part of Prisma 8's types that the tests use. */
export interface Prisma8 {
  readonly orm: { readonly public: { readonly account: Accounts } }
  readonly raw: {
    sql(text: TemplateStringsArray, ...values: unknown[]): { returnsRow(columns: object): { build(): object } }
  }
  readonly stack: { readonly target: object; readonly driver: object }
  query(plan: object): PromiseLike<unknown[]>
  prepare(
    declaration: object,
    build: (parameters: { readonly id: unknown }) => object,
  ): Promise<{ query(runtime: object, parameters: object): PromiseLike<unknown[]> }>
  transaction<T>(work: (tx: Prisma8) => Promise<T>, options?: object): Promise<T>
  runtime(): { readonly driver: object }
  connect(binding?: object): Promise<unknown>
  close(): Promise<void>
}

/** One version of `@prisma/orm-postgres`, and its copy of `pg`. */
export interface Prisma8Kit {
  readonly client: (options: object) => Prisma8
  readonly serverless: () => object
  readonly Pool: typeof pg.Pool
}

/** Loads the version that a file would import. */
export function loadPrisma8(file: string = import.meta.url): Prisma8Kit {
  const require = createRequire(file)
  const { defineContract, postgres15, postgresDriver, field, model } = require('@prisma/orm-postgres/contract-builder')
  const contract = defineContract(
    { requiredCapabilities: [...postgres15, ...postgresDriver] },
    ({ type }: { readonly type: Record<'String' | 'Int', () => object> }) => {
      const fields = { id: field.column(type.String()).id(), cents: field.column(type.Int()) }
      return { models: { account: model('account', { fields }) } }
    },
  )
  const log = { info() {}, warn() {}, error() {} } // Prisma warns that the test database has no signature
  return {
    client: (options) => require('@prisma/orm-postgres/runtime').default({ contract, log, ...options }),
    serverless: () => require('@prisma/orm-postgres/serverless').default({ contract }),
    Pool: require('pg').Pool,
  }
}

export const add = (db: Prisma8, id: string): Promise<unknown> => db.orm.public.account.create({ id, cents: 1 })

export const find = (db: Prisma8, id: string): Promise<unknown> => db.orm.public.account.where({ id }).first()

/** The value of a setting in the session that runs the query. */
export async function settingOf(db: Prisma8, name: string): Promise<unknown> {
  const plan = db.raw.sql`select current_setting(${name}) as value`.returnsRow({ value: 'pg/text@1' }).build()
  return Object((await db.query(plan))[0]).value
}
