/** The load generator. It writes to raw sockets, because an HTTP client would take the shop's processor time. */
import { connect, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { median } from '../common/median.ts'
import { itemCount } from './databases.ts'

const maxConnections = 15_000

export interface Customer {
  readonly request?: string
  /** The default is a random item. */
  readonly sku?: number
  readonly patienceMs?: number
  readonly tries?: number
}

/** Times are in seconds since the start of the load. The code is `ok`, or names the failure. */
export interface Visit {
  readonly arrived: number
  readonly ended: number
  readonly code: string
}

/** Customers with their own connections, which are spread over the ports. Each carries one request at a time. */
export class Customers implements Disposable {
  readonly #ports: readonly number[]
  readonly #keepsConnections: boolean
  readonly #idle: Socket[][]
  readonly #waiting = new Map<Socket, (code: string) => void>()
  #sent = 0

  constructor(ports: readonly number[], keepsConnections: boolean) {
    this.#ports = ports
    this.#keepsConnections = keepsConnections
    this.#idle = ports.map(() => [])
  }

  /** Opens connections in advance, because a busy Node process accepts only one in each turn of its event loop. */
  async connect(count: number): Promise<void> {
    if (!this.#keepsConnections) return
    while (this.#idle.flat().length < Math.min(count, maxConnections)) {
      const codes = await Promise.all(Array.from({ length: 100 }, () => this.#send({ request: 'HEAD /none' }, true)))
      const failure = codes.find((code) => code !== '404')
      if (failure !== undefined) throw new Error(`A connection to the shop failed with ${failure}.`)
    }
  }

  /** Keeps a number of requests in flight, and returns the successes per second. */
  async rate(inFlight: number, seconds: number, customer: Customer = {}): Promise<number> {
    const clock = startClock()
    let successes = 0
    const repeat = async (): Promise<void> => {
      while (clock() < seconds) if ((await this.#send(customer)) === 'ok') successes += 1
    }
    await Promise.all(Array.from({ length: inFlight }, repeat))
    return successes / clock()
  }

  /** Customers arrive at random, whether or not earlier ones have a response. */
  async arrive(perSecond: number, seconds: number, customer: Customer = {}): Promise<readonly Visit[]> {
    const clock = startClock()
    const visit = async (arrived: number): Promise<Visit> => {
      let code = await this.#send(customer)
      for (let tried = 1; tried < (customer.tries ?? 1) && code !== 'ok' && clock() < seconds; tried += 1) {
        await sleep(250 + 500 * Math.random())
        code = await this.#send(customer)
      }
      return { arrived, ended: clock(), code }
    }
    const visits: Promise<Visit>[] = []
    for (let [next, now] = [0, 0]; next < seconds; next += -Math.log(1 - Math.random()) / perSecond) {
      for (; now < next; now = clock()) await sleep(Math.max(4, 1_000 * (next - clock())))
      visits.push(visit(next))
    }
    return Promise.all(visits)
  }

  [Symbol.dispose](): void {
    for (const socket of [...this.#idle.flat(), ...this.#waiting.keys()]) socket.destroy()
  }

  #send(customer: Customer, isNew = false): Promise<string> {
    const { request = 'POST /orders', sku = 1 + Math.floor(Math.random() * itemCount), patienceMs = 13_000 } = customer
    if (this.#waiting.size >= maxConnections) return Promise.resolve('generator-full')
    const instance = this.#sent++ % this.#ports.length
    const idle = this.#idle[instance] ?? []
    while (idle.at(-1)?.destroyed) idle.pop()
    const socket = (isNew ? undefined : idle.pop()) ?? this.#open(this.#ports[instance] ?? 0)
    return new Promise((resolve) => {
      const finish = (code: string): void => {
        clearTimeout(timer)
        this.#waiting.delete(socket)
        if (this.#keepsConnections && code !== 'gave-up') idle.push(socket)
        else socket.destroy()
        resolve(code)
      }
      const timer = setTimeout(finish, patienceMs, 'gave-up')
      this.#waiting.set(socket, finish)
      socket.write(`${request} HTTP/1.1\r\nhost: shop\r\nx-sku: ${sku}\r\ncontent-length: 0\r\n\r\n`)
    })
  }

  #open(port: number): Socket {
    const socket = connect({ port, host: '127.0.0.1', noDelay: true })
    const finish = (code: string): void => this.#waiting.get(socket)?.(code)
    socket.on('error', (error: NodeJS.ErrnoException) => finish(error.code ?? 'closed'))
    socket.on('close', () => finish('closed'))
    return socket.on('data', (data: Buffer) => {
      const text = data.toString('latin1')
      if (text.startsWith('HTTP/1.1 2')) finish('ok')
      else if (text.startsWith('HTTP/')) finish(/x-code: (\S+)/.exec(text)?.[1] ?? text.slice(9, 12))
    })
  }
}

/** Returns a function that gives the seconds since this call. */
export function startClock(): () => number {
  const beganMs = performance.now()
  return () => (performance.now() - beganMs) / 1_000
}

/** The successful responses per second between two times. */
export function successRate(visits: readonly Visit[], from: number, to: number): number {
  return visits.filter(({ ended, code }) => code === 'ok' && ended >= from && ended < to).length / (to - from)
}

/** Describes what happened to the customers who arrived between two times. */
export function summary(visits: readonly Visit[], from: number, to: number): string {
  const counted = visits.filter(({ arrived }) => arrived >= from && arrived < to)
  const parts = [...Map.groupBy(counted, ({ code }) => code)].map(([code, all]) => {
    const times = all.map(({ arrived, ended }) => Math.round(1_000 * (ended - arrived))).toSorted((a, b) => a - b)
    const percent = Math.round((100 * all.length) / counted.length)
    return `${all.length} ${code} (${percent} %, p50 ${median(times)} ms, max ${times.at(-1)} ms)`
  })
  const rates = `${successRate(visits, from, to).toFixed(0)}/s of ${(counted.length / (to - from)).toFixed(0)}/s`
  return [rates, ...parts].join(', ')
}
