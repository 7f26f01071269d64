import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Command, type Environment, Process } from '../../infra/servers/process.ts'
import type { Namespace } from './namespaces.ts'
import { type Socket, socketsOf } from './sockets.ts'

const domain = 'verdict.test'

/** How long a command that ends by itself may take, such as `verdict doctor` during a fault. */
const commandLimitMs = 90_000

export interface CommandResult {
  readonly exitCode: number | null
  readonly output: string
}

/** A machine with its own network, host name and mounts. It shares the files of the real machine. */
export class Host {
  readonly name: string
  /** Its name in DNS. */
  readonly fullName: string
  readonly namespace: Namespace
  /** Its IPv4 address, which the network assigns. */
  address = ''
  /** Its further names in DNS. */
  readonly aliases: Set<string> = new Set()
  readonly #log: (line: string) => void
  readonly #onNewAlias: () => void
  /** A process that keeps the host name and the mounts. */
  readonly #holder: Process

  /** `folder` contains the file `resolv.conf`. */
  constructor(name: string, namespace: Namespace, folder: string, log: (line: string) => void, onNewAlias: () => void) {
    this.name = name
    this.fullName = `${name}.${domain}`
    this.namespace = namespace
    this.#log = log
    this.#onNewAlias = onNewAlias
    // As on Debian, a machine's own name leads to a loopback address.
    writeFileSync(join(folder, `hosts-${name}`), `127.0.0.1 localhost\n127.0.1.1 ${this.fullName} ${name}\n`)
    const script = `set -e
      echo "$1" > /proc/sys/kernel/hostname
      mount --bind "$2/hosts-$1" /etc/hosts
      mount --bind "$2/resolv.conf" /etc/resolv.conf
      echo ready
      exec cat`
    this.#holder = new Process({
      host: namespace,
      command: ['unshare', '--uts', '--mount', '--ipc', 'sh', '-c', script, 'sh', name, folder],
    }).spawn()
  }

  async booted(): Promise<void> {
    await this.#holder.line(/^ready$/)
  }

  addAlias(name: string): void {
    this.aliases.add(name)
    this.#onNewAlias()
  }

  /** The command that runs `command` on this host. */
  enter(command: Command): Command {
    return ['nsenter', `--target=${this.#holder.runningPid}`, '--net', '--uts', '--mount', '--ipc', ...command]
  }

  /** Starts a program, whose output also goes to the log of this host. */
  start(command: Command, env?: Environment): Process {
    return new Process({ host: this, command, environment: env, onLine: this.#log }).spawn()
  }

  /** Runs a command to its end. The exit code is null if the command took too long. */
  async run(command: Command, env?: Environment, limitMs = commandLimitMs): Promise<CommandResult> {
    const program = new Process({ host: this, command, environment: env }).spawn()
    await program.endsWithin(limitMs)
    await program.closed
    return { exitCode: await program.exited, output: program.lines.join('\n').trim() }
  }

  /** Like `run`, but returns only the output, and throws if the command fails. */
  async output(command: Command, env?: Environment): Promise<string> {
    const { exitCode, output } = await this.run(command, env)
    if (exitCode !== 0) throw new Error(`${command.join(' ')} failed on ${this.name}:\n${output}`)
    return output
  }

  /** Sends a signal to every program on this host. */
  signalAll(signal: NodeJS.Signals): void {
    for (const pid of this.namespace.pids()) {
      try {
        if (pid !== this.#holder.runningPid) process.kill(pid, signal)
      } catch {
        // The process has just ended.
      }
    }
  }

  sockets(): Socket[] {
    return socketsOf(this.#holder.runningPid)
  }
}
