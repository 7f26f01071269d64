export type {
  JoinOptions,
  PostgresLibrary,
  PostgresOptions,
  PostgresSession,
  SchemaOptions,
  ServiceDatabase,
  Sql,
  SqlResult,
  Statement,
} from 'verdict/postgres'
export { BranchMisuseError, follow, postgres, postgresJs, schemaSql } from 'verdict/postgres'
