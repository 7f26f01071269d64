// Imports no command, so that `verdict --help` does not have to load them.
import type { Command } from 'commander'

const descriptions = {
  dev: 'run a message broker and a coordinator group on this machine, for development',
  server: 'run NATS and one replica; the servers form their group, and replace lost volumes, by themselves',
  secret: 'print a new secret for the servers of one installation',
  token:
    'print the value of VERDICT_NATS_URL for a service or a person; it needs VERDICT_SECRET, but no running server',
  group: 'create, change, back up and restore coordinator groups',
  backup: 'back up the group and the PostgreSQL databases of its participants, all consistent with each other',
  restore: 'restore the group and the databases from a folder of `verdict backup`, on the named server',
  replica: 'run one replica of a coordinator group until it receives a stop signal',
  postgres: 'set up PostgreSQL for Verdict',
  mysql: 'set up MySQL or MariaDB for Verdict',
  status: 'show whether transactions can commit, and the state of each service and replica',
  doctor: 'check for current and upcoming problems and suggest fixes; changes nothing without --trial',
  console: "start a web console that shows the group's problems and how to fix them, and print its link",
  hazards: 'list open hazards and stuck transactions, which need an operator',
  txn: 'inspect transactions, and decide them manually',
  call: 'inspect and manage deferred calls (tx.after)',
  store: 'manage which database (store) each participant uses',
  lock: 'inspect and release distributed locks',
  election: 'inspect and end leader elections',
  service: 'show instance lists, and recover or retire services',
  setting: 'read and change settings that all processes share',
}

/** Adds what `verdict --help` shows to the program. Returns the commands, which have no options or actions yet. */
export function listCommands(program: Command, version: string): Record<keyof typeof descriptions, Command> {
  program.name('verdict').version(version)
  program.description('Run, inspect and repair a Verdict coordinator group and its transactions.')
  const commands = Object.entries(descriptions).map(([name, text]) => [name, program.command(name).description(text)])
  // By default, the list would also show whether each command has options and arguments.
  program.configureHelp({ subcommandTerm: (command) => command.name() })
  return Object.fromEntries(commands)
}
