// For the command line, which has no driver of MySQL.
export { faultInAddress, unreached } from './connection/address.ts'
export { quotedUser, schemaSql, tables as tableDefinitions } from './journal/schema.ts'
