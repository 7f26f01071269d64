import { type ChildProcess, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { chmodSync, mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { networkTool } from '../../infra/servers/network-tools.ts'
import { type Command, ended } from '../../infra/servers/process.ts'
import { runSync } from './run-sync.ts'

/**
 * Reads names of namespaces until its input ends. Then it kills their processes, and removes the namespaces and the
 * folder. `"$@"` is the program `ip`.
 */
const guardScript = `
folder=$1; shift
names=$(cat)
for name in $names; do
  for _ in 1 2 3 4 5 6 7 8 9 10; do
    pids=$("$@" netns pids "$name")
    [ -n "$pids" ] || break
    kill -s KILL $pids
    sleep 0.1
  done
  "$@" netns delete "$name"
done
rm -rf -- "$folder"
`

/** A network namespace. It has no connection to the machine's own network. */
export class Namespace {
  readonly name: string
  /** The file by which other programs, such as a container runtime, can join the namespace. */
  readonly path: string

  constructor(name: string) {
    this.name = name
    this.path = `/run/netns/${name}`
  }

  /** Runs `ip` with these words, which are separated by spaces. */
  ip(words: string): void {
    runSync([...networkTool('ip'), '-n', this.name, ...words.split(' ')])
  }

  /** The command that runs `command` in this namespace. */
  enter(command: Command): Command {
    return ['nsenter', `--net=${this.path}`, ...command]
  }

  pids(): number[] {
    return runSync([...networkTool('ip'), 'netns', 'pids', this.name])
      .split('\n')
      .filter((line) => line !== '')
      .map(Number)
  }
}

/**
 * Creates namespaces and a temporary folder. A separate shell removes them, with every process in them, when this
 * object is disposed or this process ends, even by `kill -9`.
 */
export class Namespaces implements AsyncDisposable {
  readonly folder: string
  readonly #prefix = `verdict-${process.pid}-${randomBytes(2).toString('hex')}`
  readonly #guard: ChildProcess

  constructor(parentFolder: string) {
    this.folder = mkdtempSync(join(parentFolder, 'verdict-hosts-'))
    chmodSync(this.folder, 0o755) // PostgreSQL runs as another user
    // In a separate process group, so that Ctrl-C does not end the guard together with this process.
    this.#guard = spawn('sh', ['-c', guardScript, 'guard', this.folder, ...networkTool('ip')], {
      stdio: ['pipe', 'ignore', 'ignore'],
      detached: true,
    })
  }

  add(name: string): Namespace {
    const namespace = new Namespace(`${this.#prefix}-${name}`)
    this.#guard.stdin?.write(`${namespace.name}\n`)
    runSync([...networkTool('ip'), 'netns', 'add', namespace.name])
    namespace.ip('link set lo up')
    return namespace
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#guard.stdin?.end()
    await ended(this.#guard)
  }
}
