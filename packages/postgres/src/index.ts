export { BranchMisuseError } from '@verdict/sql'
export type { Sql, SqlResult } from './branch/session.ts'
export type { Statement } from './connection/connection.ts'
export { type SchemaOptions, schemaSql } from './journal/schema.ts'
export type { ServiceDatabase } from './libraries/databases.ts'
export { follow } from './libraries/follow.ts'
export { postgresJs } from './libraries/postgres-js/postgres-js.ts'
export {
  type JoinOptions,
  type PostgresLibrary,
  type PostgresOptions,
  type PostgresSession,
  postgres,
} from './resource.ts'
