import type { Environment, Process } from '../../infra/servers/process.ts'
import { pathWithNats } from '../../infra/servers/verdict.ts'
import type { Host } from './host.ts'
import type { Release } from './release.ts'

export interface ServerStart {
  readonly host: Host
  /** The arguments of `verdict`, beginning with `server`. */
  readonly args: readonly string[]
  readonly env: Environment
  /** The folder that contains every path in `args`. */
  readonly folder: string
}

/**
 * Starts `verdict server` in the network namespace of a host. The returned program must pass SIGTERM on to the server,
 * and end with the server's exit code. A site can be given another launcher, for example one that runs a container
 * image.
 */
export type ServerLauncher = (start: ServerStart) => Process

/**
 * Runs the server from the sources of a release, with this version of nats-server, or else the one that `NATS_VERSION`
 * chooses.
 */
export function launcherOf(release: Release, natsVersion?: string): ServerLauncher {
  const PATH = pathWithNats(natsVersion)
  return ({ host, args, env, folder }) =>
    host.start([...release.verdict, ...args], { ...release.env, PATH, TMPDIR: folder, ...env })
}
