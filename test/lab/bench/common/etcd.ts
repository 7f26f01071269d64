import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { request as httpRequest, type IncomingMessage } from 'node:http'
import { request as httpsRequest } from 'node:https'
import { delimiter, join } from 'node:path'
import { json } from 'node:stream/consumers'
import { setTimeout as pause } from 'node:timers/promises'
import { type Certificates, makeCertificates } from '../../../../infra/servers/nats-keys.ts'
import { freePort } from '../../../../infra/servers/port.ts'
import { ended, Guard } from '../../../../infra/servers/process.ts'

const readyTimeoutMs = 60_000
const pollMs = 50

interface Address {
  readonly name: string
  readonly clientUrl: string
  readonly peerUrl: string
}

interface MemberStatus {
  readonly header?: { readonly member_id: string }
  readonly leader?: string
  readonly raftTerm?: string
}

/** The path of etcd; undefined when there is none on PATH. */
export function etcdProgram(): string | undefined {
  const folders = (process.env['PATH'] ?? '').split(delimiter).filter((folder) => folder !== '')
  return folders.map((folder) => join(folder, 'etcd')).find((file) => existsSync(file))
}

/** Members of etcd on 127.0.0.1, as it comes: nothing that bears on speed or durability is set. */
export class Etcd {
  readonly pids: readonly number[]
  /** The certificate that clients must trust, if it uses TLS. */
  readonly authority: Buffer | undefined
  readonly #children: readonly ChildProcess[]
  readonly #guards: readonly Guard[]
  readonly #addresses: readonly Address[]

  private constructor(
    children: readonly ChildProcess[],
    guards: readonly Guard[],
    addresses: readonly Address[],
    authority: Buffer | undefined,
  ) {
    this.authority = authority
    this.#children = children
    this.#guards = guards
    this.#addresses = addresses
    this.pids = children.flatMap(({ pid }) => (pid === undefined ? [] : [pid]))
  }

  static async start(
    program: string,
    folder: string,
    members = 3,
    transport: 'plain' | 'tls' = 'plain',
  ): Promise<Etcd> {
    const certificates = transport === 'tls' ? makeCertificates(folder, 'IP:127.0.0.1') : undefined
    const scheme = certificates ? 'https' : 'http'
    const tls = certificates ? tlsOptions(certificates) : []
    const memberNames = Array.from({ length: members }, (_, index) => `e${index + 1}`)
    const ports = await Promise.all(Array.from({ length: 2 * memberNames.length }, freePort))
    const addresses = memberNames.map((name, index) => ({
      name,
      clientUrl: `${scheme}://127.0.0.1:${ports[2 * index]}`,
      peerUrl: `${scheme}://127.0.0.1:${ports[2 * index + 1]}`,
    }))
    const cluster = addresses.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(',')
    const guards = addresses.map(() => new Guard('KILL'))
    const children = addresses.map(({ name, clientUrl, peerUrl }, index) => {
      const own = ['--name', name, '--data-dir', join(folder, name), '--initial-cluster', cluster]
      const client = ['--listen-client-urls', clientUrl, '--advertise-client-urls', clientUrl]
      const peer = ['--listen-peer-urls', peerUrl, '--initial-advertise-peer-urls', peerUrl]
      const quiet = ['--logger', 'zap', '--log-level', 'error']
      const child = spawn(program, [...own, ...client, ...peer, ...tls, ...quiet], {
        stdio: ['ignore', 'ignore', 'ignore'],
      })
      guards[index]?.watch(child)
      return child
    })
    const etcd = new Etcd(children, guards, addresses, certificates && readFileSync(certificates.ca))
    await etcd.leader()
    return etcd
  }

  /** The client address of the leader: a write there needs no hop. */
  async leaderUrl(): Promise<string> {
    return (await this.leader()).url
  }

  /** Sends a request to the JSON interface of the leader. */
  async request<Reply>(path: string, body: object = {}): Promise<Reply> {
    return this.#post(await this.leaderUrl(), path, body)
  }

  async leader(): Promise<{ readonly url: string; readonly pid: number; readonly term: number }> {
    const endMs = performance.now() + readyTimeoutMs
    while (performance.now() < endMs) {
      for (const [index, { clientUrl: url }] of this.#addresses.entries()) {
        const status = await this.#post<MemberStatus>(url, 'maintenance/status').catch(() => undefined) // not up yet
        if (status?.leader !== undefined && status.leader === status.header?.member_id)
          return { url, pid: this.pids[index] ?? 0, term: Number(status.raftTerm) }
      }
      await pause(pollMs)
    }
    throw new Error(`etcd has no leader after ${readyTimeoutMs / 1_000} s.`)
  }

  async stop(): Promise<void> {
    for (const child of this.#children) child.kill('SIGKILL')
    await Promise.all(this.#children.map(ended))
    for (const guard of this.#guards) guard.release()
  }

  async #post<Reply>(url: string, path: string, body: object = {}): Promise<Reply> {
    const send = this.authority === undefined ? httpRequest : httpsRequest
    const request = send(`${url}/v3/${path}`, { method: 'POST', ca: this.authority }).end(JSON.stringify(body))
    const [response] = (await once(request, 'response')) as [IncomingMessage]
    return (await json(response)) as Reply
  }
}

function tlsOptions({ ca, server: { cert, key } }: Certificates): readonly string[] {
  const forClients = ['--cert-file', cert, '--key-file', key]
  return [...forClients, '--peer-cert-file', cert, '--peer-key-file', key, '--peer-trusted-ca-file', ca]
}
