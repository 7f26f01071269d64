// For the command line, which has no driver of MySQL.
export { faultInAddress, unreached } from './connection/address.ts'
export { quotedUser, schemaSql } from './journal/schema.ts'
