export type {
  MysqlJoinOptions,
  MysqlLibrary,
  MysqlOptions,
  MysqlSchemaOptions,
  MysqlSession,
  ServiceDatabase,
  ServicePool,
  Sql,
} from 'verdict/mysql'
export { BranchMisuseError, mysql, schemaSql } from 'verdict/mysql'
