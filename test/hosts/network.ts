import { appendFileSync, mkdirSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { networkTool } from '../../infra/servers/network-tools.ts'
import { Process } from '../../infra/servers/process.ts'
import { delayLink } from './delay.ts'
import { Host } from './host.ts'
import { type Namespace, Namespaces } from './namespaces.ts'
import { currentRelease } from './release.ts'
import { runSync } from './run-sync.ts'

const subnetPrefix = '10.77.0'
export const subnet = `${subnetPrefix}.0/24`
const hubAddress = `${subnetPrefix}.1`

/** A host, or something that runs on one. */
export type Located = Host | { readonly host: Host }

const hostOf = (located: Located): Host => (located instanceof Host ? located : located.host)
const linkOf = (located: Located): string => `to-${hostOf(located).name}`

/**
 * Hosts around a hub. The hub is one more namespace, which routes every packet, can drop packets, and answers DNS.
 * Nothing leads from there to the machine's own network.
 */
export class Network implements AsyncDisposable {
  /** A temporary folder, which is removed with the network. */
  readonly folder: string
  readonly #namespaces: Namespaces
  readonly #logs: string | undefined
  readonly #hosts: Host[] = []
  /** The steps that end the current faults. */
  readonly #repairs: (() => void)[] = []
  #hubNamespace: Namespace | undefined
  #lastAddress = 10

  /** @param logs - A folder that gets a log for each host, and is kept. */
  constructor(parentFolder: string, logs?: string) {
    if (logs !== undefined) mkdirSync(logs, { recursive: true })
    this.#logs = logs
    this.#namespaces = new Namespaces(parentFolder)
    this.folder = this.#namespaces.folder
  }

  async start(): Promise<void> {
    const hub = this.#namespaces.add('hub')
    this.#hubNamespace = hub
    // A bridge would otherwise change its hardware address when a link is added.
    hub.ip('link add bridge address 02:00:00:00:00:01 up type bridge')
    hub.ip(`address add ${hubAddress}/24 dev bridge`)
    hub.ip('route add blackhole default')
    // A redirect would let two hosts bypass the hub's rules.
    const settings = 'echo 1 > ip_forward; echo 0 > conf/all/send_redirects; echo 0 > conf/bridge/send_redirects'
    runSync(hub.enter(['sh', '-ec', `cd /proc/sys/net/ipv4; ${settings}`]))
    writeFileSync(join(this.folder, 'resolv.conf'), `nameserver ${hubAddress}\n`)
    const dns = new Process({
      host: hub,
      command: [...currentRelease.program('dns'), hubAddress, this.#writeRecords()],
    }).spawn()
    await dns.line(/^listening$/)
  }

  /** Adds a host, whose name has at most ten characters. */
  async addHost(name: string): Promise<Host> {
    const log = (line: string): void => this.log(name, line)
    const host = new Host(name, this.#namespaces.add(name), this.folder, log, () => this.#writeRecords())
    this.#hosts.push(host)
    this.#hub.ip(`link add ${linkOf(host)} type veth peer name eth0 netns ${host.namespace.name}`)
    this.#hub.ip(`link set ${linkOf(host)} master bridge up`)
    host.namespace.ip('link set eth0 up gso_max_segs 1') // packets have the size that they would have on a wire
    this.assignAddress(host)
    await host.booted()
    return host
  }

  /** Gives a host an address that no host has had, and updates DNS. */
  assignAddress(host: Host): void {
    this.#lastAddress += 1
    host.address = `${subnetPrefix}.${this.#lastAddress}`
    host.namespace.ip('-4 address flush dev eth0')
    host.namespace.ip(`address add ${host.address}/32 dev eth0`)
    // CUBIC is the default of Linux. Naming it makes the effect of lost packets the same on every machine.
    host.namespace.ip(`route replace default via ${hubAddress} dev eth0 onlink congctl cubic`)
    this.#writeRecords()
  }

  /** Delays the packets to and from a host, permanently. */
  async delay(host: Host, delayMs: number): Promise<void> {
    await delayLink(this.#hub, linkOf(host), delayMs, this.folder)
  }

  /** Silently drops what `from` sends to `to`. */
  drop(from: Located | 'all', to: Located | 'all'): void {
    const addressOf = (end: Located | 'all'): string => (end === 'all' ? end : hostOf(end).address)
    const rule = `from ${addressOf(from)} to ${addressOf(to)} blackhole priority ${1_000 + this.#repairs.length}`
    this.#hub.ip(`rule add ${rule}`)
    this.#repairs.push(() => this.#hub.ip(`rule delete ${rule}`))
  }

  /** Silently drops both directions between `one` and each of the others. */
  cut(one: Located, ...others: readonly (Located | 'all')[]): void {
    for (const other of others) {
      this.drop(one, other)
      this.drop(other, one)
    }
  }

  /** Makes a host silent, as if it had lost power. */
  isolate(located: Located): void {
    this.cut(located, 'all')
  }

  /** Takes the link of a host down. Unlike with `isolate`, senders soon get the error that the host is unreachable. */
  unplug(located: Located): void {
    this.#hub.ip(`link set ${linkOf(located)} down`)
    this.#repairs.push(() => this.#hub.ip(`link set ${linkOf(located)} up`))
  }

  /** Drops this share of the packets of one host, or of all hosts, at random. It needs nftables. */
  losePackets(percent: number, located?: Located): void {
    this.#dropMatching(`numgen random mod 100 < ${percent}`, located)
  }

  /** Drops the full-sized packets of a host, as a link with a wrong MTU does. It needs nftables. */
  loseLargePackets(located: Located): void {
    this.#dropMatching('meta length > 1400', located)
  }

  /** Ends all faults of the network. */
  heal(): void {
    for (const repair of this.#repairs.splice(0)) repair()
  }

  /** Appends a line, with the time, to the log of this name, if logs are kept. */
  log(name: string, line: string): void {
    if (this.#logs !== undefined)
      appendFileSync(join(this.#logs, `${name}.log`), `${new Date().toISOString()} ${line}\n`)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#namespaces[Symbol.asyncDispose]()
  }

  get #hub(): Namespace {
    if (this.#hubNamespace === undefined) throw new Error('The network has not been started.')
    return this.#hubNamespace
  }

  #dropMatching(match: string, located: Located | undefined): void {
    const nft = (script: string): string => runSync(this.#hub.enter([...networkTool('nft'), script]))
    const ends = located === undefined ? [''] : ['saddr', 'daddr'].map((end) => `ip ${end} ${hostOf(located).address}`)
    nft(`add table ip loss
      add chain ip loss passing { type filter hook forward priority 0; }
      ${ends.map((end) => `add rule ip loss passing ${end} ${match} drop`).join('\n')}`)
    this.#repairs.push(() => nft('delete table ip loss'))
  }

  /** Replaces the file that the DNS server reads for each query, and returns its path. */
  #writeRecords(): string {
    const file = join(this.folder, 'dns.json')
    const records = Object.fromEntries(
      this.#hosts.flatMap(({ fullName, aliases, address }) => [fullName, ...aliases].map((name) => [name, address])),
    )
    writeFileSync(`${file}.draft`, JSON.stringify(records))
    renameSync(`${file}.draft`, file)
    return file
  }
}
