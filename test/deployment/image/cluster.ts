import { comesTrue } from '../../../infra/servers/until.ts'
import type { Host } from '../../hosts/host.ts'
import { serverNamesOf } from '../../hosts/layout.ts'
import type { Server } from '../../hosts/server.ts'
import type { ServerLauncher } from '../../hosts/server-launcher.ts'
import type { Image } from './build.ts'
import { Container, type ContainerSpec } from './container.ts'
import type { Platform, Workload } from './platform.ts'

const serverNames: readonly string[] = serverNamesOf({})

/** Runs the servers of a site as containers, with the settings of a platform instead of the site's own arguments. */
export class Cluster {
  readonly #image: Image
  readonly #platform: Platform
  readonly #running = new Map<Host, { readonly workload: Workload; readonly container: Container }>()

  constructor(image: Image, platform: Platform) {
    this.#image = image
    this.#platform = platform
  }

  /** @param change - Adapts what the platform asks for. */
  launcher(change = (spec: ContainerSpec): ContainerSpec => spec): ServerLauncher {
    return ({ host, env, folder }) => {
      const index = serverNames.indexOf(host.name)
      const workload = this.#platform(index, env['VERDICT_SECRET'] ?? '', folder)
      host.addAlias(workload.dnsName)
      const container = new Container(this.#image, host, change(workload.spec), folder)
      this.#running.set(host, { workload, container })
      return container
    }
  }

  /** The latest container of a server, and its settings. */
  of({ host }: Server): { readonly workload: Workload; readonly container: Container } {
    const found = this.#running.get(host)
    if (found === undefined) throw new Error(`No container was started on ${host.name}.`)
    return found
  }

  isHealthy(server: Server): Promise<boolean> {
    const { workload, container } = this.of(server)
    return workload.isHealthy(container, server.host)
  }

  /** Waits until the health checks of the platform pass. */
  async healthy(server: Server): Promise<void> {
    if (await comesTrue(() => this.isHealthy(server))) return
    throw new Error(`The container on ${server.name} is not healthy:\n${this.of(server).container.lastLines}`)
  }
}
