import { type ChildProcess, fork } from 'node:child_process'
import { join } from 'node:path'
import { expect } from 'vitest'
import { startDatabases } from '../../../infra/servers/fixture.ts'
import { startBroker, whyNoNatsServer } from '../../../infra/servers/nats.ts'
import { freePort } from '../../../infra/servers/port.ts'
import { cleanEnvironment, ended, Guard, startOptions } from '../../../infra/servers/process.ts'
import { Address } from '../changing/address.ts'
import { createReplica } from './group.ts'

export type Framework = 'Express' | 'Fastify' | 'NestJS'

/** The number of orders that are sent at the same time. */
const buyers = 3

/** Mutants run without the configuration of the test runner, so the time limit is given here. */
const eventually = <T>(read: () => T) => expect.poll(read, { timeout: 60_000 })

/** A process of `program.ts`. */
class Instance {
  readonly url: string
  readonly #child: ChildProcess
  readonly #messages: unknown[] = []
  #errors = ''

  constructor(port: number, variables: Readonly<Record<string, string>>) {
    this.url = `http://127.0.0.1:${port}`
    const env = cleanEnvironment({ ...variables, PORT: `${port}` })
    const options = { env, execArgv: [...startOptions], silent: true }
    const child = fork(join(import.meta.dirname, 'program.ts'), options)
    const guard = new Guard('KILL')
    guard.watch(child)
    void ended(child).then(() => guard.release())
    child.on('message', (message) => this.#messages.push(message))
    for (const stream of [child.stdout, child.stderr]) stream?.on('data', (text) => (this.#errors += text))
    this.#child = child
  }

  async reaches(phase: 'starting' | 'listening'): Promise<void> {
    await eventually(() => this.#messages.includes(phase) || this.#child.exitCode !== null).toBe(true)
    expect(this.#messages, this.#errors).toContain(phase)
  }

  /** Ends the start-up hook, and waits until the server listens. */
  async listen(): Promise<this> {
    await this.reaches('starting')
    this.#child.send('proceed')
    await this.reaches('listening')
    return this
  }

  resume(): void {
    this.#child.send('resume')
  }

  async end(signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<void> {
    this.#child.kill(signal)
    await ended(this.#child)
  }
}

/** Sends orders until it is stopped. */
class Load {
  readonly #results: string[] = []
  readonly #buyers: Promise<unknown>
  #isStopped = false

  constructor(orders: Instance) {
    const buy = async (): Promise<void> => {
      while (!this.#isStopped) this.#results.push(await order(orders).catch(String))
    }
    this.#buyers = Promise.all(Array.from({ length: buyers }, buy))
  }

  /** Waits for further orders. Returns the errors since the last call. */
  async failures(): Promise<string[]> {
    const count = this.#results.length + 30
    await eventually(() => this.#results.length).toBeGreaterThan(count)
    return this.#results.splice(0).filter((result) => result !== 'committed')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true
    await this.#buyers
  }
}

async function order({ url }: Instance): Promise<string> {
  return await (await fetch(`${url}/orders`, { method: 'POST' })).text()
}

/** Starts NATS, a replica, PostgreSQL, `orders` and the release `old` of `stock`. */
async function deploy(framework: Framework, stack: AsyncDisposableStack) {
  const nats = stack.use(await startBroker(whyNoNatsServer() === undefined ? 'nats-server' : 'own'))
  const [databases, replica] = await Promise.all([
    startDatabases(stack, ['orders', 'stock'], { schema: 'create table entry (release text)' }),
    createReplica(nats.url, stack),
  ])
  type Name = keyof typeof databases
  const start = async (name: Name, variables: Readonly<Record<string, string>>): Promise<Instance> => {
    const common = { NAME: name, VERDICT_NATS_URL: nats.url, DATABASE_URL: databases[name].url }
    const instance = new Instance(await freePort(), { ...common, ...variables })
    stack.defer(() => instance.end('SIGKILL'))
    return instance
  }
  const startStock = (release: string, variables = {}) =>
    start('stock', { FRAMEWORK: framework, RELEASE: release, ...variables })
  const old = await startStock('old')
  const startOrders = () => start('orders', { FRAMEWORK: 'Express', STOCK_URL: old.url })
  const orders = await startOrders()
  await Promise.all([replica.start(), old.listen(), orders.listen()])
  await eventually(() => order(orders)).toBe('committed')
  const entries = async (name: Name): Promise<string[]> =>
    (await databases[name].query<{ release: string }>('select release from entry')).map(({ release }) => release)
  const expectBalance = () =>
    eventually(async () => (await entries('orders')).length - (await entries('stock')).length).toBe(0)
  return { nats, replica, databases, old, orders, startStock, startOrders, entries, expectBalance }
}

/**
 * Replaces the instance of `stock` under load, through a paused preview, and with an instance that loses its database.
 */
export async function checkReleases(framework: Framework): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const { databases, old, orders, startStock, entries, expectBalance } = await deploy(framework, stack)
  const address = stack.use(await Address.of(databases.stock.server))
  const { href } = Object.assign(new URL(databases.stock.url), { port: address.port })
  const next = await startStock('next')
  const preview = await startStock('preview', { PAUSED: 'true', DATABASE_URL: href })
  await next.reaches('starting')
  {
    await using load = new Load(orders)
    await preview.listen()
    expect(await load.failures()).toEqual([])
    expect(new Set(await entries('stock'))).toEqual(new Set(['old']))

    await next.listen()
    await old.end()
    expect(await load.failures()).toEqual([])
    expect(new Set(await entries('stock'))).toEqual(new Set(['old', 'next']))

    preview.resume()
    await eventually(() => entries('stock')).toContain('preview')
    expect(await load.failures()).toEqual([])

    address[Symbol.dispose]()
    // A buyer may lose the order that was running, and one more that reveals the loss.
    expect((await load.failures()).length).toBeLessThanOrEqual(2 * buyers)
    expect(await load.failures()).toEqual([])
  }
  await expectBalance()
}

/** Restarts both services while NATS and the replica are down. */
export async function checkRestartInOutage(framework: Framework): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const { nats, replica, old, orders, startStock, startOrders, expectBalance } = await deploy(framework, stack)
  await replica.kill()
  await nats.kill()
  await Promise.all([old.end(), orders.end()])
  const [stock, restarted] = [await startStock('old'), await startOrders()]
  await Promise.all([stock.listen(), restarted.listen()])
  for (const { url } of [stock, restarted]) expect(await (await fetch(`${url}/other`)).text()).toBe('answered')
  expect(await order(restarted)).toMatch(/Verdict is unavailable.*No connection to NATS/)
  await nats.restart()
  await eventually(() => order(restarted)).toContain('The coordinator group main has not replied')
  await replica.start()
  await eventually(() => order(restarted)).toBe('committed')
  await expectBalance()
}
