// For the command line, which has no driver of MySQL.
export { faultInAddress, unreached } from './connection/address.ts'
export { connectionOptions } from './connection/connection-options.ts'
export { protectionOf } from './connection/tls-options.ts'
export { quotedUser, schemaSql, tables as tableDefinitions } from './journal/schema.ts'
