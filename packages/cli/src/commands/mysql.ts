import { schemaSql } from '@verdict/mysql/internal'
import type { Command } from 'commander'
import type { CommandContext } from '../command-context.ts'

/** Adds `verdict mysql schema`. */
export function addMysqlCommand(program: Command, { terminal }: CommandContext): void {
  program
    .command('mysql')
    .description('set up MySQL or MariaDB for Verdict')
    .command('schema')
    .description("print the SQL that creates Verdict's tables, for services whose user may not create tables")
    .option('--user <name>', 'also grant the required privileges to this user (a name, with or without a host)')
    .addHelpText(
      'after',
      '\nRun it in the database of the service.\n\nExample:\n  verdict mysql schema --user payments > migrations/0007_verdict.sql',
    )
    .action((options: { readonly user?: string }) => terminal.out(schemaSql(options)))
}
