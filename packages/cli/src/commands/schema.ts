import { CommandError } from '@verdict/admin'
import { schemaSql as mysqlSchema } from '@verdict/mysql/internal'
import { schemaSql as postgresSchema } from '@verdict/postgres/internal'
import { type Command, InvalidArgumentError } from 'commander'
import type { CommandContext } from '../command-context.ts'

interface SchemaOptions {
  readonly from: number
  readonly role?: string
}

/** Defines `verdict postgres schema`. */
export function definePostgresCommand(command: Command, { terminal }: CommandContext): void {
  command
    .command('schema')
    .description("print the SQL that creates Verdict's tables, for services whose role may not create tables")
    .option('--from <version>', 'schema version of the existing tables; 0 if there are none', versionNumber, 0)
    .option('--role <name>', 'also grant the required privileges to this role')
    .addHelpText(
      'after',
      '\nRun the whole script in one transaction, ' +
        'as the role that should own the tables.\n\nExample:\n  verdict postgres schema --role payments > migrations/0007_verdict.sql',
    )
    .action((options: SchemaOptions) => {
      try {
        terminal.out(postgresSchema(options))
      } catch (cause) {
        if (cause instanceof RangeError) throw new CommandError('usage', cause.message, { cause })
        throw cause
      }
    })
}

/** Defines `verdict mysql schema`. */
export function defineMysqlCommand(command: Command, { terminal }: CommandContext): void {
  command
    .command('schema')
    .description("print the SQL that creates Verdict's tables, for services whose user may not create tables")
    .option('--user <name>', 'also grant the required privileges to this user (a name, with or without a host)')
    .addHelpText(
      'after',
      '\nRun it in the database of the service.\n\nExample:\n  verdict mysql schema --user payments > migrations/0007_verdict.sql',
    )
    .action((options: { readonly user?: string }) => terminal.out(mysqlSchema(options)))
}

function versionNumber(text: string): number {
  if (/^\d+$/.test(text.trim())) return Number(text)
  throw new InvalidArgumentError('Expected a number, such as 2.')
}
