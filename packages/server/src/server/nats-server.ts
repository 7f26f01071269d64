import { generateKeyPairSync, randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { isIP } from 'node:net'
import { join } from 'node:path'
import { CommandError } from '@verdict/admin'
import type { Namespace } from '@verdict/protocol'
import { messageOf } from '@verdict/protocol/internal'
import { natsNameOf, processClock, withTimeLimit } from '@verdict/runtime/internal'
import type { Log } from '@verdict/telemetry'
import { authorityCertificate, serverCertificate, toPem } from './access/certificates.ts'
import { readRevocations } from './access/revocations.ts'
import type { Secrets } from './access/secret.ts'
import { SharedRevocations } from './access/shared-revocations.ts'
import { type Revocations, type Trust, trustConfiguration } from './access/tokens.ts'
import { NatsFolder, removeAbandonedFolders } from './nats-folder.ts'
import { findNatsServer, type NatsProcess, startNatsProcess } from './nats-process.ts'
import { addressOf, type Peer } from './peers.ts'

/** How often the file of `--revoked` is read. Events of the file system miss the updates of a Kubernetes ConfigMap. */
const revocationsMs = 1_000

/** How long NATS may take to hand its clients to the other servers. */
const lameDuckMs = 5_000

export interface NatsServerOptions {
  readonly secrets: Secrets
  readonly namespace: Namespace
  readonly self: Peer
  readonly peers: readonly Peer[]
  /** The address on which NATS listens. */
  readonly listen: string | undefined
  /** The file with the revoked names. */
  readonly revoked: string | undefined
}

/** The `nats-server` of one server. It ends when this process does, however that ends. */
export interface NatsServer extends Pick<NatsProcess, 'lost'> {
  /** Where this process reaches it. */
  readonly address: string
  /** The name with which it greets its clients. */
  readonly name: string
  readonly revocations: SharedRevocations
  /** Lets the clients move to the other servers, and ends the program. */
  stop(): Promise<void>
}

/** @throws CommandError if the program is missing or does not start */
export async function startNatsServer(options: NatsServerOptions, log: Log): Promise<NatsServer> {
  const { secrets, namespace, self, peers, revoked } = options
  const program = findNatsServer()
  if (program === undefined || process.platform === 'win32')
    throw new CommandError(
      'failure',
      'verdict server needs the program nats-server, version 2.9 or later, on the PATH of a Linux or macOS machine. Install it with `apt install nats-server` ' +
        "(which puts it in /usr/sbin; disable that package's own service) or `brew install nats-server`, or use the Docker image. To use a NATS that already runs, pass --nats.",
    )
  const shared = new SharedRevocations(options)
  if (revoked !== undefined) shared.own = readRevocations(revoked)
  await shared.fetch()
  let revocations = shared.all
  const listen = options.listen ?? (isLoopback(self.host) ? self.host : '0.0.0.0')
  removeAbandonedFolders()
  const folder = new NatsFolder()
  const trust: Trust = { secrets, namespace, operator: generateKeyPairSync('ed25519').privateKey }
  const certificates = makeCertificates(options, folder.path)
  const name = natsNameOf(self.name, randomBytes(3).toString('hex'), peers.length > 1)
  const network = { server_name: name, ...networkConfiguration(options, listen, certificates.tls) }
  const file = folder.configurationFile
  // NATS reads all files again at a reload, and many systems delete temporary files after some days.
  const configure = (refused: Revocations): void => {
    folder.claim()
    writeFileSync(file, JSON.stringify({ ...network, ...trustConfiguration(trust, refused) }, undefined, 2))
    for (const { path, text } of certificates.files) writeFileSync(path, text, { mode: 0o600 })
  }
  configure(revocations)
  const nats = await startNatsProcess(program, ['-c', file], {
    folder: folder.path,
    onLine: (line) => logLine(log, line),
  })
  log.info({ natsPid: nats.pid, port: self.port }, 'started nats-server')

  let lastError: string | undefined
  const apply = (latest: Revocations): void => {
    if (String([...latest]) === String([...revocations])) return
    configure(latest)
    nats.signal('SIGHUP')
    // Only now, so that a failed attempt is repeated.
    revocations = latest
    log.warn({ names: [...latest.keys()] }, 'applied the revoked tokens')
  }
  const reload = (): void => {
    try {
      try {
        if (revoked !== undefined) shared.own = readRevocations(revoked)
      } finally {
        apply(shared.all) // a damaged file must not keep the lists of the peers out
      }
      lastError = undefined
    } catch (error) {
      if (messageOf(error) !== lastError) log.error(`The earlier revocations stay in effect. ${messageOf(error)}`)
      lastError = messageOf(error)
    }
  }
  const watching = setInterval(reload, revocationsMs).unref()
  return {
    address: addressOf({ host: ['0.0.0.0', '::'].includes(listen) ? '127.0.0.1' : listen, port: self.port }),
    name,
    revocations: shared,
    lost: nats.lost,
    async stop() {
      clearInterval(watching)
      if (peers.length > 1) {
        nats.signal('SIGUSR2')
        const exited = nats.lost.catch(() => undefined)
        await withTimeLimit(processClock, lameDuckMs, () => exited)
      }
      await nats.kill()
      folder.release()
    },
  }
}

function isLoopback(host: string): boolean {
  return host === 'localhost' || host === '::1' || (isIP(host) === 4 && host.startsWith('127.'))
}

interface Certificates {
  readonly files: readonly { readonly path: string; readonly text: string }[]
  /** The TLS options of NATS, which name these files. */
  readonly tls: object
}

function makeCertificates({ secrets, peers }: NatsServerOptions, folder: string): Certificates {
  const hosts = peers.map(({ host }) => host)
  const texts = {
    ...serverCertificate(secrets[0], hosts),
    ca: secrets.map((each) => toPem(authorityCertificate(each))).join(''),
  }
  const files = Object.entries(texts).map(([name, text]) => ({ name, text, path: join(folder, `${name}.pem`) }))
  return { files, tls: { ...Object.fromEntries(files.map(({ name, path }) => [`${name}_file`, path])), timeout: 5 } }
}

function networkConfiguration({ self, peers }: NatsServerOptions, listen: string, tls: object): object {
  const own = { host: listen, port: self.port }
  return {
    listen: addressOf(own),
    tls,
    ping_interval: '5s',
    lame_duck_grace_period: '2s', // services move by themselves in this time, and lose no message
    lame_duck_duration: '30s', // the least that NATS accepts; it ends as soon as its clients have left
    logtime: false,
    cluster: {
      name: 'verdict',
      listen: addressOf(own, 1),
      advertise: addressOf(self, 1),
      no_advertise: true, // to clients, whose tokens have the addresses that work for them
      routes: peers.filter((peer) => peer !== self).map((peer) => `nats://${addressOf(peer, 1)}`),
      tls, // routes always verify both sides, so they need no password
    },
  }
}

const harmlessLines = [
  // NATS recommends an account for its own monitoring, which a server does not use.
  /System Account/,
  // A reload removes the default account for that monitoring. A server that starts later keeps asking for a separate
  // route for it, which no message needs.
  /Account fetch failed: will only fetch valid account keys/,
  /Unable to lookup account "\$SYS"/,
  // Services and load balancers probe the ports, and hang up before TLS.
  / [cr]id:\d+ - TLS (route )?handshake error: (EOF|.*connection reset by peer|.*broken pipe)$/,
]

function logLine(log: Log, line: string): void {
  const [, level = '', text = line] = /^\[\d+\] \[(\w+)\] (.*)$/.exec(line) ?? []
  const isProblem = ['ERR', 'FTL', 'WRN'].includes(level) && !harmlessLines.some((pattern) => pattern.test(text))
  log[isProblem ? 'warn' : 'debug']({ source: 'nats-server' }, text)
}
