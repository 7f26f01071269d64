export type {
  PostgresLibrary,
  PostgresOptions,
  PostgresSession,
  SchemaOptions,
  Sql,
  SqlResult,
  Statement,
} from 'verdict/postgres'
export { BranchMisuseError, postgres, postgresJs, schemaSql } from 'verdict/postgres'
