import { once } from 'node:events'
import { createServer } from 'node:net'
import { CommandError } from '@verdict/admin'
import { startBroker } from '@verdict/broker'
import { envOf, natsVariables } from '@verdict/runtime'
import { findNatsServer, startNatsProcess } from '@verdict/server'

/** Number of ports that are tried, from the wanted one on. */
const maxPorts = 100

const defaultPort = 4222

const loopback = '127.0.0.1'

export interface BrokerOptions {
  /** Addresses of servers that are running. */
  readonly servers?: string
  /** Which broker to start. */
  readonly broker?: 'own' | 'nats-server'
  /** The IP address on which the broker listens. */
  readonly host?: string
  readonly port?: number
}

/** Whether the broker was asked to listen on another address than the usual one of this machine. */
export function isExposed({ host = loopback }: BrokerOptions): boolean {
  return host !== loopback && host !== '::1'
}

/** The NATS server of `verdict dev`. */
export interface DevBroker extends AsyncDisposable {
  /** `given`: the server was running already. */
  readonly kind: 'own' | 'nats-server' | 'given'
  readonly url: string
  /** The wanted port, if it was in use. */
  readonly takenPort?: number
  /** Rejects if the broker ends by itself. */
  readonly lost: Promise<never>
}

/**
 * Connects to the broker that the options or the environment name, or starts one. If the environment names a free port
 * of this machine, the broker starts there, since services use the same variable.
 * @throws CommandError
 */
export async function findBroker(options: BrokerOptions): Promise<DevBroker> {
  const { servers, broker, host, port } = options
  if (servers !== undefined) return given(servers)
  const isChosen = broker !== undefined || host !== undefined || port !== undefined
  const envUrl = isChosen ? undefined : envOf(process.env)[natsVariables.servers]
  if (envUrl === undefined) return launchBroker(broker, port ?? defaultPort, host)
  const localUrl = /^(?:nats:\/\/)?(?:127\.0\.0\.1|localhost)(?::(\d{1,5}))?\/?$/i
  const [, local] = localUrl.exec(envUrl) ?? [envUrl, 'elsewhere']
  const localPort = Number(local ?? defaultPort)
  return Number.isNaN(localPort) || !(await isFree(localPort)) ? given(envUrl) : launchBroker(undefined, localPort)
}

function given(url: string): DevBroker {
  return { kind: 'given', url, lost: new Promise(() => {}), [Symbol.asyncDispose]: async () => {} }
}

async function launchBroker(chosen: BrokerOptions['broker'], wantedPort: number, host = loopback): Promise<DevBroker> {
  const program = chosen === 'own' ? undefined : findNatsServer()
  if (chosen === 'nats-server' && program === undefined) {
    throw new CommandError(
      'failure',
      'nats-server was not found on PATH. Install it, or omit --broker to use the built-in broker.',
    )
  }
  const port = await freePort(wantedPort, host)
  const reachable = host === '0.0.0.0' || host === '::' ? loopback : host.replace(/.*:.*/, '[$&]')
  const address = { url: `nats://${reachable}:${port}`, ...(port === wantedPort ? {} : { takenPort: wantedPort }) }
  if (program !== undefined) {
    const nats = await startNatsProcess(program, ['-a', host, '-p', String(port)])
    return { kind: 'nats-server', ...address, lost: nats.lost, [Symbol.asyncDispose]: () => nats.kill() }
  }
  const own = await startBroker({ host, port })
  return { kind: 'own', ...address, lost: new Promise(() => {}), [Symbol.asyncDispose]: () => own.stop() }
}

async function freePort(from: number, host: string): Promise<number> {
  const last = Math.min(from + maxPorts - 1, 65_535)
  for (let port = from; port <= last; port += 1) if (await isFree(port, host)) return port
  throw new CommandError(
    'failure',
    `The ports ${from} to ${last} of ${host} are all in use. Choose another port with --port.`,
  )
}

async function isFree(port: number, host = loopback): Promise<boolean> {
  const probe = createServer().listen(port, host)
  try {
    await once(probe, 'listening')
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'EADDRINUSE') return false
    if (code === 'EADDRNOTAVAIL')
      throw new CommandError(
        'usage',
        `${host} is not an address of this machine. Use --host 0.0.0.0 for all of its addresses.`,
      )
    throw error
  }
  probe.close()
  await once(probe, 'close')
  return true
}
