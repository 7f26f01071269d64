import type { InjectionToken } from '@nestjs/common'
import type { ModulesContainer } from '@nestjs/core'
import { expectMembers, reportChange } from '@verdict/protocol/internal'

/** The token under which `TypeOrmModule` provides the options of its DataSource. */
const optionsToken = 'TypeOrmModuleOptions'

interface DataSourceOptions {
  readonly type?: string
  readonly migrationsRun?: boolean
  readonly synchronize?: boolean
}

interface MysqlPool {
  on(event: 'connection', listener: (connection: { query(text: string): unknown }) => void): unknown
}

/** The part of TypeORM's `DataSource` that is used here. */
export interface DataSource {
  readonly options: DataSourceOptions
  readonly driver: { readonly pool?: MysqlPool }
  initialize(): Promise<DataSource>
  query(text: string): Promise<readonly { readonly data: string | Buffer }[]>
  destroy(): Promise<void>
}

/** The default DataSource of `TypeOrmModule`, while Nest is initializing it. */
export interface StartingDataSource {
  readonly token: InjectionToken
  /** Resolves when the initialization has succeeded or failed. */
  readonly initialization: Promise<unknown>
  /**
   * Opens a second DataSource on the same database, which does not change the schema. Returns undefined unless the
   * first one is going to.
   */
  openCopy(): Promise<DataSource> | undefined
}

const listings: Readonly<Record<string, string>> = {
  postgres: 'select gid as data from pg_prepared_xacts where database = current_database()',
  mysql: 'xa recover',
  mariadb: 'xa recover',
}

/** Warns if `findDataSource` cannot read this container. `starting` is a provider that is under construction. */
export function checkContainer(modules: ModulesContainer, starting: InjectionToken): void {
  const effect = 'a migration may wait for prepared transactions forever'
  for (const { name, providers } of modules.values()) {
    if (providers.has(starting))
      expectMembers('NestJS', providers.get(starting), ['settlementSignal.asPromise'], effect)
    if (name === 'TypeOrmCoreModule' && !providers.has(optionsToken)) reportChange('NestJS', optionsToken, effect)
  }
}

/**
 * Finds the default DataSource of the application. Nest has no public way to observe a provider that is under
 * construction, so this reads its container.
 */
export function findDataSource(modules: ModulesContainer): StartingDataSource | undefined {
  for (const { providers } of modules.values()) {
    const optionsProvider = providers.get(optionsToken)
    const token = optionsProvider && [...providers.keys()].find(isDataSourceClass)
    const initialization = token && providers.get(token)?.settlementSignal?.asPromise()
    if (token === undefined || initialization === undefined) continue
    const openCopy = (): Promise<DataSource> | undefined => {
      const options: DataSourceOptions = Object(optionsProvider?.instance)
      if (!(options.migrationsRun || options.synchronize) || !Object.hasOwn(listings, options.type ?? ''))
        return undefined
      const unchanged = { migrationsRun: false, synchronize: false, dropSchema: false, installExtensions: false }
      const empty = { entities: [], migrations: [], subscribers: [], cache: false, logging: false, logger: undefined }
      return new token({ ...options, ...unchanged, ...empty }).initialize().then(useReadCommitted)
    }
    return { token, initialization, openCopy }
  }
  return undefined
}

/**
 * Verdict refuses a MySQL pool at REPEATABLE READ. The application may set the level with a listener of its own pool,
 * which the copy lacks. The copy runs no branch, so its level does not matter otherwise.
 */
function useReadCommitted(copy: DataSource): DataSource {
  if (copy.options.type !== 'postgres')
    copy.driver.pool?.on('connection', (one) => one.query('set session transaction isolation level read committed'))
  return copy
}

/** Lists the names of Verdict's prepared transactions. Each name begins with `verdict_<participant>_`. */
export async function preparedBranches(source: DataSource): Promise<readonly string[]> {
  const rows = await source.query(listings[source.options.type ?? ''] ?? '')
  return rows.map(({ data }) => String(data)).filter((name) => name.startsWith('verdict_'))
}

function isDataSourceClass(token: InjectionToken): token is new (options: object) => DataSource {
  return typeof token === 'function' && typeof token.prototype?.runMigrations === 'function'
}
