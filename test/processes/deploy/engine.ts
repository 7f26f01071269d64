import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { vi } from 'vitest'
import { type ConfiguredNats, startConfiguredNats } from '../../../infra/servers/configured-nats.ts'
import { cleanEnvironment } from '../../../infra/servers/process.ts'
import { type Ended, ReplicaProcess } from '../../../packages/cli/test/replica/replica.ts'
import { type ComposeService, compose, deployed, type Environment, image, replicas } from './files.ts'

const run = promisify(execFile)
const services: Readonly<Record<string, ComposeService | undefined>> = compose().services

/** A `docker` script that passes its arguments to the test, and prints the test's reply. */
const docker = `
const { json } = require('node:stream/consumers')
require('node:http').request(process.env.ENGINE, { method: 'POST', agent: false }, async (response) => {
  const { code, out, err } = await json(response)
  process.stdout.write(out)
  process.stderr.write(err)
  process.exitCode = code
}).end(JSON.stringify(process.argv.slice(2)))`

/**
 * Stands for Docker Compose and its engine, as far as the manual's commands need them: containers are processes of this machine, and their volumes are
 * folders. It knows no other commands, services and flags.
 */
export class Engine implements AsyncDisposable {
  /** Has `compose.yaml`, as a clone does. */
  readonly home: string
  /** The tag of the image that each replica runs. */
  readonly tags = new Map<string, string>()
  readonly #folder: string
  readonly #bin: string
  readonly #server: Server
  readonly #running = new Map<string, { readonly replica: ReplicaProcess; readonly tag: string | undefined }>()
  #nats: ConfiguredNats | undefined

  /** @param bin has the command `verdict`, and gets `docker` */
  static async start(folder: string, bin: string): Promise<Engine> {
    const engine = new Engine(folder, bin)
    engine.#server.listen(0, '127.0.0.1')
    await once(engine.#server, 'listening')
    return engine
  }

  private constructor(folder: string, bin: string) {
    this.#folder = folder
    this.#bin = bin
    this.home = join(folder, 'home')
    mkdirSync(this.home)
    writeFileSync(join(this.home, 'compose.yaml'), deployed('compose.yaml'))
    writeFileSync(join(bin, 'docker'), `#!${process.execPath}\n${docker}`, { mode: 0o755 })
    this.#server = createServer((request, response) => {
      const answer = json(request).then((words) => this.#docker(words as string[]))
      const failed = (error: unknown): Ended => ({ code: 125, out: '', err: `docker: ${String(error)}\n` })
      void answer.catch(failed).then((ended) => response.end(JSON.stringify(ended)))
    })
  }

  /** Runs commands of the manual as they stand. */
  async sh(commands: string): Promise<string> {
    const { port } = this.#server.address() as AddressInfo
    const env = { PATH: `${this.#bin}:${process.env['PATH']}`, ENGINE: `http://127.0.0.1:${port}` }
    return (await run('sh', ['-euc', commands], { cwd: this.home, env })).stdout
  }

  /** Loses a replica's disk, and with it the process. */
  async lose(name: string): Promise<void> {
    await this.#running.get(name)?.replica.discard()
    this.#running.delete(name)
    await run('rm', ['-r', join(this.#folder, 'volumes', name)])
  }

  /** The port that NATS listens on. */
  get natsPort(): number | undefined {
    return this.#nats?.port
  }

  /** The variables in `.env`. */
  variables(): Environment {
    const file = join(this.home, '.env')
    const lines = existsSync(file) ? readFileSync(file, 'utf8').matchAll(/^(\w+)[:=] *"(.*)"$/gm) : []
    return Object.fromEntries([...lines].map(([, name, value]) => [name, value]))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#running.values()].map(({ replica }) => replica.discard()))
    await this.#nats?.[Symbol.asyncDispose]()
    this.#server.close()
    this.#server.closeAllConnections()
  }

  async #docker([first, ...words]: readonly string[]): Promise<Ended> {
    const done = { code: 0, out: '', err: '' }
    const [verb, ...rest] = words
    if (first === 'tag') {
      const [from = '', to = ''] = words
      this.tags.set(to, from)
      return done
    }
    if (first !== 'compose') throw new Error(`unknown command ${first}`)
    if (verb === 'run' && rest[0] === '--rm') return this.#inContainer(rest[1], rest.slice(2))
    if (verb === 'exec') return this.#inContainer(rest[0], rest.slice(1), true)
    if (verb === 'kill' && rest.join(' ') === '--signal HUP nats') {
      await this.#nats?.reconfigure(this.#users())
      return done
    }
    if (verb === 'cp') {
      const [, name = '', path = ''] = /^(\w+):(.*)$/.exec(rest[0] ?? '') ?? []
      cpSync(this.#onHost(name, path), join(this.home, rest[1] ?? '', path), { recursive: true })
      return done
    }
    if (verb !== 'up' || rest[0] !== '--detach') throw new Error(`unknown command ${verb}`)
    const known = ['--detach', '--wait', '--no-deps']
    const named = rest.filter((word) => !known.includes(word))
    this.#nats ??= await startConfiguredNats(this.#users())
    const chosen = named.length === 0 ? replicas : named
    await Promise.all(chosen.map((name) => this.#startReplica(name)))
    if (rest.includes('--wait')) await Promise.all(chosen.map((name) => this.#healthy(name)))
    return done
  }

  /** Starts a replica, or starts it anew where its tag is that of another image now. */
  async #startReplica(name: string): Promise<void> {
    const tag = this.tags.get(service(name).image)
    if (tag === undefined) throw new Error(`there is no image ${service(name).image}`)
    const known = this.#running.get(name)
    if (known?.tag === tag) return
    await known?.replica.end('SIGTERM')
    await known?.replica.discard()
    const replica = new ReplicaProcess({ ...this.#environment(name), VERDICT_HTTP_HOST: '::' })
    this.#running.set(name, { replica, tag })
    await replica.start()
  }

  /** Runs the health check of the image, as the engine does. */
  async #healthy(name: string): Promise<void> {
    const [shell = '', ...check] = image().healthCheck
    const { lines } = this.#running.get(name)?.replica ?? { lines: [] }
    const { address } = lines.findLast(({ msg }) => msg === 'serving') as { address: { port: number } }
    const env = { PATH: process.env['PATH'], VERDICT_HTTP_PORT: String(address.port) }
    await vi.waitFor(() => run(shell, check, { env }), { timeout: 30_000, interval: 200 })
  }

  async #inContainer(name = '', words: readonly string[], isRunning = false): Promise<Ended> {
    const { entrypoint = ['verdict'], command = [] } = service(name)
    const [program = '', ...args] = isRunning ? words : [...entrypoint, ...(words.length > 0 ? words : command)]
    // What root does for the container's user.
    const hosted = args.map((word) => this.#onHost(name, word).replaceAll(/^ *chown .*$/gm, ''))
    const env = cleanEnvironment({ PATH: `${this.#bin}:${process.env['PATH']}`, ...this.#environment(name) })
    const cwd = name === 'make-users' ? this.home : this.#folder
    return new Promise((resolve) => {
      const child = execFile(program, hosted, { env, cwd }, (_, out, err) =>
        resolve({ code: child.exitCode, out, err }),
      )
    })
  }

  #environment(name: string): Environment {
    const { environment = {} } = (compose(this.variables()).services as typeof services)[name] ?? {}
    const { VERDICT_GROUP_FILE } = image().environment
    const inside = Object.entries({ VERDICT_GROUP_FILE, ...environment })
    const hosted = Object.fromEntries(inside.map(([variable, value]) => [variable, this.#onHost(name, value)]))
    return { ...hosted, VERDICT_NATS_URL: `nats://127.0.0.1:${this.#nats?.port ?? 1}` }
  }

  /** A text that names folders of a container, with those of this machine instead. */
  #onHost(name: string, text: string): string {
    const mounts = (service(name).volumes ?? []).map((volume) =>
      typeof volume === 'string' ? volume.split(':') : [volume.source, volume.target],
    )
    for (const [volume = '', target = ''] of mounts) {
      const path = volume === '.' ? this.home : join(this.#folder, 'volumes', volume)
      mkdirSync(path, { recursive: true })
      text = text.replaceAll(new RegExp(`(?<![\\w/])${target}\\b`, 'g'), path)
    }
    // A container's own folder, and the one above what is mounted there.
    return text.replaceAll(/(?<![\w/.-])\/(tmp|volumes)\b(?!\/verdict-)/g, (_, own: string) => {
      const path = join(this.#folder, own)
      mkdirSync(path, { recursive: true })
      return path
    })
  }

  #users(): string {
    return readFileSync(join(this.home, 'users.conf'), 'utf8')
  }
}

function service(name: string): ComposeService {
  const found = services[name]
  if (found === undefined) throw new Error(`no such service: ${name}`)
  return found
}
