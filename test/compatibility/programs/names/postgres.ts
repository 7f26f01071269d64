export type {
  PostgresOptions,
  PostgresSession,
  Sql,
  SqlResult,
  Statement,
} from '@verdict/postgres'
export {
  BranchMisuseError,
  postgres,
} from '@verdict/postgres'
