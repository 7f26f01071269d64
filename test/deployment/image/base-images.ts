// Stand-ins for the two images that the Dockerfile names, so that the build needs no registry of images.
import { dirname } from 'node:path'
import { natsProgram } from '../../../infra/servers/nats.ts'
import { condaForgeCommands, debianRootFolder } from '../../../infra/servers/programs.ts'
import { deployed } from '../files/files.ts'
import type { Buildah } from './buildah.ts'

/** If the Dockerfile moves to another Node or Debian, its build fails until these follow. */
const node = { image: 'node:26-bookworm-slim', version: '26.10', debian: 'bookworm' }

/** The version of nats-server in the Dockerfile. */
export const natsVersion: string = /^COPY --from=nats:([\d.]+)-alpine /m.exec(deployed('Dockerfile'))?.[1] ?? 'none'

/**
 * Adds a minimal Debian with the Node of conda-forge, and the user and the PATH of the official image. Its npm works
 * offline.
 */
export async function addNodeImage(buildah: Buildah, npmRegistry: string): Promise<void> {
  const commands = condaForgeCommands('nodejs', node.version)
  if (commands === undefined) throw new Error('This machine has no micromamba.')
  const container = await buildah.run('from', 'scratch')
  await buildah.run('add', container, debianRootFolder(node.debian), '/')
  await buildah.run('add', container, dirname(commands), '/usr/local')
  const variables = [
    'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
    'OPENSSL_CONF=/usr/local/ssl/openssl.cnf', // the built-in path is in the clone, which the user node may not enter
    'npm_config_offline=true',
    `npm_config_registry=${npmRegistry}`, // npm finds a cached package by its address
  ]
  // The official image has a default command too, which the Dockerfile must not inherit.
  await buildah.run('config', '--cmd', '["node"]', ...variables.flatMap((each) => ['--env', each]), container)
  await buildah.run('run', container, '--', 'useradd', '--uid', '1000', '--user-group', '--create-home', 'node')
  await buildah.run('commit', '--rm', '--format', 'docker', container, node.image)
}

/** Adds an image that contains only Debian's nats-server. */
export async function addNatsImage(buildah: Buildah): Promise<void> {
  const container = await buildah.run('from', 'scratch')
  await buildah.run('add', container, natsProgram(natsVersion), '/usr/local/bin/nats-server')
  await buildah.run('commit', '--rm', container, `nats:${natsVersion}-alpine`)
}
