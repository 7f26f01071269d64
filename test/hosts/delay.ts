import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { networkTool } from '../../infra/servers/network-tools.ts'
import { Process } from '../../infra/servers/process.ts'
import { comesTrue } from '../../infra/servers/until.ts'
import type { Namespace } from './namespaces.ts'

/**
 * Delays both directions of a link of the hub. Not every kernel has netem, so the packets pass through VDE's programs:
 * link, a new bridge, a tap device, `vde_switch`, `wirefilter`, another tap device, the hub's bridge.
 */
export async function delayLink(hub: Namespace, link: string, delayMs: number, folder: string): Promise<void> {
  const [bridge, near, far] = [`${link}-b`, `${link}-n`, `${link}-f`]
  hub.ip(`link add ${bridge} up type bridge`)
  for (const tap of [near, far]) hub.ip(`tuntap add mode tap name ${tap}`)
  hub.ip(`link set ${link} master ${bridge}`)
  hub.ip(`link set ${near} master ${bridge} up`)
  hub.ip(`link set ${far} master bridge up`)
  const sockets = join(folder, `vde-${link}`)
  // Both programs end when their input does, which `Process` keeps open.
  const vde = new Process({
    host: hub,
    command: [...networkTool('vde_switch'), '--hub', '--tap', near, '--sock', sockets],
  }).spawn()
  await comesTrue(() => existsSync(join(sockets, 'ctl')) || !vde.isRunning)
  if (!vde.isRunning) throw new Error(`vde_switch ended:\n${vde.lastLines}`)
  const filter = new Process({
    host: hub,
    command: [...networkTool('wirefilter'), '-v', `${sockets}:tap://${far}`, '-d', String(delayMs)],
  }).spawn()
  await filter.line(/starting\.\.\./)
}
