import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { runSync } from '../../hosts/run-sync.ts'
import { type ComposeService, compose, replicas } from '../files/files.ts'
import type { Image } from './build.ts'
import type { Mount } from './container.ts'
import { type Platform, refuseOtherKeys, type Workload } from './platform.ts'

const followedKeys = ['command', 'entrypoint', 'environment', 'volumes', 'stop_grace_period']
/** These concern the engine, and change nothing inside a container. */
const otherKeys = ['image', 'pull_policy', 'restart', 'ports', 'depends_on']

/** The servers of compose.yaml. */
export function composePlatform(image: Image): Platform {
  return (index, secret, folder) => {
    const name = replicas[index]
    if (name === undefined) throw new Error(`compose.yaml has only ${replicas.length} servers.`)
    return workloadOf(image, name, compose({ VERDICT_SECRET: secret }).services[name], folder)
  }
}

/** A service of a Compose file. Its health check is that of the image. */
export function workloadOf(image: Image, name: string, service: ComposeService, folder: string): Workload {
  refuseOtherKeys(`the service ${name}`, service, [...followedKeys, ...otherKeys])
  const { command, entrypoint, environment, volumes, stop_grace_period: grace } = service
  const mounts = volumes.map((volume) => namedVolume(image, volume, folder))
  return {
    dnsName: name,
    // Docker names a container after its id, which is not the name of a peer.
    spec: { hostname: Buffer.from(name).toString('hex').padEnd(12, '0'), command, entrypoint, environment, mounts },
    graceSeconds: Number(/^(\d+)s$/.exec(grace)?.[1]),
    isHealthy: async (container) => (await container.exec(image.healthCheck)).exitCode === 0,
  }
}

/** As with Docker, a new volume gets the owner and the content of the image's folder. */
function namedVolume(image: Image, volume: ComposeService['volumes'][number], folder: string): Mount {
  const [, name, target] = (typeof volume === 'string' && /^(\w+):([\w/]+)$/.exec(volume)) || []
  if (name === undefined || target === undefined) throw new Error(`${JSON.stringify(volume)} is not a named volume.`)
  const source = join(folder, `volume-${name}`)
  if (!existsSync(source)) runSync(['cp', '--archive', join(image.root, target), source])
  return { source, target }
}
