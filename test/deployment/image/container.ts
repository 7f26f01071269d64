import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Command, type Environment, Process } from '../../../infra/servers/process.ts'
import type { CommandResult, Host } from '../../hosts/host.ts'
import type { Image } from './build.ts'

export interface Mount {
  readonly source: string
  readonly target: string
  readonly isReadOnly?: boolean
}

/** What a platform asks of a container. The image provides the defaults. */
export interface ContainerSpec {
  readonly hostname: string
  /** The arguments of the entry point. */
  readonly command?: Command | undefined
  readonly entrypoint?: Command | undefined
  readonly environment?: Environment
  readonly mounts?: readonly Mount[]
  /** As `UID:GID`. */
  readonly user?: string
  /** Further options of `setpriv`, such as `--no-new-privs`. */
  readonly restrictions?: readonly string[]
  readonly hasReadOnlyRoot?: boolean
}

/**
 * Prepares the root of a container, and then runs the remaining arguments. The first arguments are the container's
 * folder, the image's folder, the host name, `ro` or `rw`, and three for each mount, followed by `--`.
 */
const startScript = `set -e
cd "$1"
mount -t overlay -o "lowerdir=$2,upperdir=upper,workdir=work" overlay root
echo "$3" > /proc/sys/kernel/hostname
mode=$4
shift 4
cp --remove-destination hosts /etc/resolv.conf root/etc
mount -t proc proc root/proc
mount -t tmpfs -o mode=755 dev root/dev
for device in null zero random urandom; do
  touch "root/dev/$device"
  mount --bind "/dev/$device" "root/dev/$device"
done
while [ "$1" != -- ]; do
  mkdir -p "root$2"
  mount --bind -o "$3" "$1" "root$2"
  shift 3
done
shift
mount -o "remount,bind,$mode" root
exec "$@"`

/**
 * A container of an image, in the network of a test host. It has its own files, host name and process ids, so its
 * program is process 1, as under Docker. It has no cgroup and no seccomp filter.
 */
export class Container extends Process {
  readonly spec: ContainerSpec
  readonly #image: Image

  /** @param parentFolder - A temporary folder, which gets what the container writes outside its mounts. */
  constructor(image: Image, host: Host, spec: ContainerSpec, parentFolder: string) {
    super({
      name: `The container ${spec.hostname}`,
      host,
      command: startCommand(image, spec, makeFolder(parentFolder, host, spec)),
    })
    this.spec = spec
    this.#image = image
    this.spawn()
  }

  /** Sends a signal to process 1 of the container, and to no other. */
  override signal(signal: NodeJS.Signals): void {
    if (this.isRunning) process.kill(this.#mainPid(), signal)
  }

  /** Runs a further command in the container, like `docker exec`. */
  exec(command: Command): Promise<CommandResult> {
    const enter = ['nsenter', `--target=${this.#mainPid()}`, '--mount', '--uts', '--ipc', '--net', '--pid']
    return resultOf(
      new Process({ command: [...enter, '--root', '--wd', ...asUser(this.#image, this.spec), ...command] }).spawn(),
    )
  }

  /** Like `exec`, but returns only the output, and throws if the command fails. */
  async output(command: Command): Promise<string> {
    const { exitCode, output } = await this.exec(command)
    if (exitCode !== 0) throw new Error(`${command.join(' ')} failed in ${this.spec.hostname}:\n${output}`)
    return output
  }

  /** The id that process 1 has outside the container. It is the only child of `unshare`. */
  #mainPid(): number {
    const child = this.isRunning ? readFileSync(`/proc/${this.pid}/task/${this.pid}/children`, 'utf8').trim() : ''
    if (!/^\d+$/.test(child)) throw new Error(`The container ${this.spec.hostname} does not run:\n${this.lastLines}`)
    return Number(child)
  }
}

/** Waits for the end of a program. */
export async function resultOf(program: Process): Promise<CommandResult> {
  await program.closed
  return { exitCode: await program.exited, output: program.lines.join('\n').trim() }
}

function makeFolder(parentFolder: string, host: Host, { hostname }: ContainerSpec): string {
  const folder = mkdtempSync(join(parentFolder, 'container-'))
  for (const name of ['upper', 'work', 'root']) mkdirSync(join(folder, name))
  writeFileSync(join(folder, 'hosts'), `127.0.0.1 localhost\n::1 localhost\n${host.address} ${hostname}\n`)
  return folder
}

function startCommand(image: Image, spec: ContainerSpec, folder: string): Command {
  const { hostname, mounts = [], hasReadOnlyRoot, entrypoint, command } = spec
  const modeOf = (isReadOnly = false): string => (isReadOnly ? 'ro' : 'rw')
  return [
    ...['unshare', '--mount', '--uts', '--ipc', '--pid', '--fork', '--kill-child'],
    ...['sh', '-c', startScript, 'start', folder, image.root, hostname, modeOf(hasReadOnlyRoot)],
    ...mounts.flatMap(({ source, target, isReadOnly }) => [source, target, modeOf(isReadOnly)]),
    '--',
    ...['unshare', '--root=root', `--wd=${image.workingFolder}`],
    ...asUser(image, spec),
    ...(entrypoint ?? image.entrypoint),
    ...(command ?? (entrypoint === undefined ? image.command : [])),
  ]
}

/** The words that run a command of the image with the user, the restrictions and the variables of a container. */
function asUser(image: Image, { user = image.user, restrictions = [], environment, hostname }: ContainerSpec): Command {
  const [uid, gid] = user.split(':')
  const variables = { HOSTNAME: hostname, ...image.environment, ...environment }
  return [
    ...['/usr/bin/setpriv', `--reuid=${uid}`, `--regid=${gid}`, '--clear-groups', ...restrictions],
    ...['/usr/bin/env', '-i', ...Object.entries(variables).map((pair) => pair.join('='))],
  ]
}
