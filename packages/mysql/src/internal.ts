// For the command line, which has no driver of MySQL.
export { schemaSql } from './journal/schema.ts'
