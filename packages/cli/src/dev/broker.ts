import { once } from 'node:events'
import { createServer } from 'node:net'
import { startBroker } from '@verdict/broker'
import { envOf, natsVariables } from '@verdict/runtime'
import { CommandError, findNatsServer, startNatsProcess } from '@verdict/server'

/** Number of ports that are tried, from the wanted one on. */
const maxPorts = 100

const defaultPort = 4222

export interface BrokerOptions {
  /** Addresses of servers that are running. */
  readonly servers?: string
  /** Which broker to start. */
  readonly broker?: 'own' | 'nats-server'
  readonly port?: number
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
 * Connects to the broker that the options or the environment name, or starts one. If the environment names a free port of this machine, the broker
 * starts there, since services use the same variable.
 * @throws CommandError
 */
export async function findBroker(options: BrokerOptions): Promise<DevBroker> {
  const { servers, broker, port } = options
  if (servers !== undefined) return given(servers)
  const isChosen = broker !== undefined || port !== undefined
  const envUrl = isChosen ? undefined : envOf(process.env)[natsVariables.servers]
  if (envUrl === undefined) return launchBroker(broker, port ?? defaultPort)
  const localUrl = /^(?:nats:\/\/)?(?:127\.0\.0\.1|localhost)(?::(\d{1,5}))?\/?$/i
  const [, local] = localUrl.exec(envUrl) ?? [envUrl, 'elsewhere']
  const localPort = Number(local ?? defaultPort)
  return Number.isNaN(localPort) || !(await isFree(localPort)) ? given(envUrl) : launchBroker(undefined, localPort)
}

function given(url: string): DevBroker {
  return { kind: 'given', url, lost: new Promise(() => {}), [Symbol.asyncDispose]: async () => {} }
}

async function launchBroker(chosen: BrokerOptions['broker'], wantedPort: number): Promise<DevBroker> {
  const program = chosen === 'own' ? undefined : findNatsServer()
  if (chosen === 'nats-server' && program === undefined) {
    throw new CommandError(
      'failure',
      'nats-server was not found on PATH. Install it, or omit --broker to use the built-in broker.',
    )
  }
  const port = await freePort(wantedPort)
  const address = { url: `nats://127.0.0.1:${port}`, ...(port === wantedPort ? {} : { takenPort: wantedPort }) }
  if (program !== undefined) {
    const nats = await startNatsProcess(program, ['-a', '127.0.0.1', '-p', String(port)])
    return { kind: 'nats-server', ...address, lost: nats.lost, [Symbol.asyncDispose]: () => nats.kill() }
  }
  const own = await startBroker({ port })
  return { kind: 'own', ...address, lost: new Promise(() => {}), [Symbol.asyncDispose]: () => own.stop() }
}

async function freePort(from: number): Promise<number> {
  const last = Math.min(from + maxPorts - 1, 65_535)
  for (let port = from; port <= last; port += 1) if (await isFree(port)) return port
  throw new CommandError(
    'failure',
    `The ports ${from} to ${last} of 127.0.0.1 are all in use. Choose another port with --port.`,
  )
}

async function isFree(port: number): Promise<boolean> {
  const probe = createServer().listen(port, '127.0.0.1')
  try {
    await once(probe, 'listening')
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === 'EADDRINUSE') return false
    throw error
  }
  probe.close()
  await once(probe, 'close')
  return true
}
