// For the command line, which has no driver of PostgreSQL.
export { faultInAddress, unreached } from './connection/address.ts'
export { honouringClient } from './connection/connection-plan.ts'
export { tlsOfClient } from './connection/tls.ts'
export { parametersOf } from './connection/url-parameters.ts'
export { schemaSql } from './journal/schema.ts'
export { examineServer } from './server/server-condition.ts'
export { changeOfDumpedSchemas, changeOfDumpedTables } from './snapshots/changed-tables.ts'
export { serverMark } from './snapshots/server-mark.ts'
