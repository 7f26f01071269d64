import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { promisify } from 'node:util'
import type { Cluster } from '../../../infra/servers/cluster.ts'
import { type ConfiguredNats, startConfiguredNats } from '../../../infra/servers/configured-nats.ts'
import { cleanEnvironment } from '../../../infra/servers/process.ts'
import { verdictArguments } from '../../../infra/servers/verdict.ts'
import type { Ended } from '../../../packages/cli/test/replica/replica.ts'
import { onLoopback, RunningContainer } from './container.ts'
import { type ComposeService, compose, type Environment, image, replicas } from './files.ts'

const run = promisify(execFile)

/** A `docker` script that passes its arguments and variables to the test, and prints the test's reply. */
const docker = `
const { json } = require('node:stream/consumers')
require('node:http').request(process.env.ENGINE, { method: 'POST', agent: false }, async (response) => {
  const { code, out, err } = await json(response)
  process.stdout.write(out)
  process.stderr.write(err)
  process.exitCode = code
}).end(JSON.stringify({ words: process.argv.slice(2), shell: process.env }))`

interface Request {
  readonly words: readonly string[]
  /** The variables of the calling shell. */
  readonly shell: Environment
}

type Services = Readonly<Record<string, ComposeService | undefined>>

const done: Ended = { code: 0, out: '', err: '' }

/**
 * Stands for Docker Compose and its engine, as far as the manual's commands need them: containers are processes of this
 * machine, and their volumes are folders. It knows no other commands, services and flags.
 */
export class Engine implements AsyncDisposable {
  /** Stands for `infra/deploy` of a clone. */
  readonly home: string
  /** The image that each tag names. */
  readonly tags = new Map<string, string>()
  /** The containers that `up` has stopped to update them, with their exit codes. */
  readonly updated: [name: string, code: number | null][] = []
  readonly #cluster: Cluster
  readonly #bin: string
  readonly #server: Server
  readonly #running = new Map<string, { readonly container: RunningContainer; readonly image: string }>()
  #nats: ConfiguredNats | undefined

  /** @param cluster provides a folder, and the ports of n1, n2 and n3 */
  static async start(cluster: Cluster): Promise<Engine> {
    const engine = new Engine(cluster)
    engine.#server.listen(0, '127.0.0.1')
    await once(engine.#server, 'listening')
    return engine
  }

  private constructor(cluster: Cluster) {
    this.#cluster = cluster
    this.#bin = join(cluster.folder, 'bin')
    this.home = join(cluster.folder, 'home')
    for (const folder of [this.#bin, this.home]) mkdirSync(folder)
    const verdict = [process.execPath, ...verdictArguments].map((word) => `'${word}'`).join(' ')
    writeFileSync(join(this.#bin, 'verdict'), `#!/bin/sh\nexec ${verdict} "$@"\n`, { mode: 0o755 })
    writeFileSync(join(this.#bin, 'docker'), `#!${process.execPath}\n${docker}`, { mode: 0o755 })
    this.#server = createServer((request, response) => {
      const answer = json(request).then((body) => this.#docker(body as Request))
      const failed = (error: unknown): Ended => ({ code: 125, out: '', err: `docker: ${String(error)}\n` })
      void answer.catch(failed).then((ended) => response.end(JSON.stringify(ended)))
    })
  }

  /** Runs commands of the manual as they stand. */
  async sh(commands: string, variables: Environment = {}): Promise<string> {
    const { port } = this.#server.address() as AddressInfo
    const env = { PATH: this.#path, ENGINE: `http://127.0.0.1:${port}`, ...variables }
    return (await run('sh', ['-euc', commands], { cwd: this.home, env })).stdout
  }

  /** Loses a replica's disk, and with it the process. */
  async lose(name: string): Promise<void> {
    await this.#remove(name, 'SIGKILL')
    rmSync(this.volume(name), { recursive: true })
  }

  /** The folder of a volume. */
  volume(name: string): string {
    return join(this.#cluster.folder, 'volumes', name)
  }

  /** The port that the separate NATS listens on. */
  get natsPort(): number | undefined {
    return this.#nats?.port
  }

  /** The variables in `.env`. */
  variables(): Environment {
    const file = join(this.home, '.env')
    const lines = existsSync(file) ? readFileSync(file, 'utf8').matchAll(/^(\w+)[:=] *"?(.*?)"?$/gm) : []
    return Object.fromEntries([...lines].map(([, name, value]) => [name, value]))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#running.keys(), 'nats'].map((name) => this.#remove(name, 'SIGKILL')))
    this.#server.close()
    this.#server.closeAllConnections()
  }

  get #path(): string {
    return `${this.#bin}:${process.env['PATH']}`
  }

  async #docker({ words: [first, ...words], shell }: Request): Promise<Ended> {
    const line = words.join(' ')
    if (first === 'tag') {
      const [from = '', to = ''] = words
      this.tags.set(to, this.tags.get(from) ?? from)
      return done
    }
    const [, passed, command] = /^--rm (?:--env (\w+) )?verdict (secret.*)$/.exec(line) ?? []
    if (first === 'run' && command !== undefined)
      return this.#execute(['verdict', ...command.split(' ')], passed ? { [passed]: shell[passed] ?? '' } : {})
    const [, volume] = /^rm verdict_(\w+)$/.exec(line) ?? []
    if (first === 'volume' && volume !== undefined) {
      if (this.#running.has(volume)) throw new Error(`the volume ${volume} is in use`)
      rmSync(this.volume(volume), { recursive: true })
      return done
    }
    if (first !== 'compose') throw new Error(`unknown command ${first}`)
    const [file, rest] = words[0] === '--file' ? [words[1], words.slice(2)] : [shell['COMPOSE_FILE'], words]
    return await this.#compose(compose({ ...this.variables(), ...shell }, file).services, rest)
  }

  async #compose(services: Services, [verb, ...rest]: readonly string[]): Promise<Ended> {
    if (verb === 'run' && rest[0] === '--rm') {
      const service = find(services, rest[1])
      const { entrypoint = ['verdict'], command = [] } = service
      return this.#inContainer(service, [...entrypoint, ...(rest.length > 2 ? rest.slice(2) : command)])
    }
    if (verb === 'exec') {
      const words = rest.slice(1).map((word) => this.#published(services, word))
      return this.#inContainer(find(services, rest[0]), words)
    }
    if (verb === 'kill' && rest.join(' ') === '--signal HUP nats') {
      await this.#nats?.reconfigure(this.#users())
      return done
    }
    if (verb === 'cp') {
      const [, name, path = ''] = /^(\w+):(.*)$/.exec(rest[0] ?? '') ?? []
      cpSync(this.#onHost(find(services, name), path), join(this.home, rest[1] ?? '', path), { recursive: true })
      return done
    }
    if (verb === 'rm' && rest[0] === '--stop' && rest[1] === '--force') {
      for (const name of rest.slice(2)) find(services, name)
      await Promise.all(rest.slice(2, -1).map((name) => this.#remove(name, 'SIGTERM')))
      await this.#remove(rest.at(-1) ?? '', 'SIGTERM') // the others depend on NATS, which the manual names last
      return done
    }
    if (verb !== 'up' || rest[0] !== '--detach') throw new Error(`unknown command ${verb}`)
    const named = rest.filter((word) => !['--detach', '--wait', '--no-deps'].includes(word))
    if (services['nats'] !== undefined) this.#nats ??= await startConfiguredNats(this.#users())
    const chosen = named.length === 0 ? replicas : named
    const started = await Promise.all(chosen.map((name) => this.#up(name, find(services, name))))
    if (rest.includes('--wait')) await Promise.all(started.map((container) => container.healthy()))
    return done
  }

  /** Starts a container, or restarts it if its tag now names another image. */
  async #up(name: string, service: ComposeService): Promise<RunningContainer> {
    const tagged = this.tags.get(service.image) ?? (service.image === 'verdict' ? 'verdict' : undefined)
    if (tagged === undefined) throw new Error(`there is no image ${service.image}`)
    const known = this.#running.get(name)
    if (known?.image === tagged) return known.container
    if (known !== undefined) this.updated.push([name, await known.container.end('SIGTERM')])
    const container = new RunningContainer(this.#cluster.member(name), this.#environment(service), service.command)
    this.#running.set(name, { container, image: tagged })
    return container
  }

  async #remove(name: string, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    await this.#running.get(name)?.container.end(signal)
    this.#running.delete(name)
    if (name !== 'nats') return
    await this.#nats?.[Symbol.asyncDispose]()
    this.#nats = undefined
  }

  #inContainer(service: ComposeService, words: readonly string[]): Promise<Ended> {
    // What root does for the container's user.
    const hosted = words.map((word) => this.#onHost(service, word).replaceAll(/^ *chown .*$/gm, ''))
    return this.#execute(hosted, this.#environment(service), service.working_dir ? this.home : undefined)
  }

  #execute([program = '', ...args]: readonly string[], variables: Environment, cwd?: string): Promise<Ended> {
    const options = { env: cleanEnvironment({ ...variables, PATH: this.#path }), cwd: cwd ?? this.#cluster.folder }
    return new Promise((resolve) => {
      const child = execFile(program, args, options, (_, out, err) => resolve({ code: child.exitCode, out, err }))
    })
  }

  #environment(service: ComposeService): Environment {
    const inside = Object.entries({ ...image().environment, ...service.environment })
    const hosted = Object.fromEntries(inside.map(([variable, value]) => [variable, this.#onHost(service, value)]))
    const peers = hosted['VERDICT_PEERS']
    return peers === undefined
      ? { ...hosted, VERDICT_NATS_URL: `nats://127.0.0.1:${this.#nats?.port ?? 1}` }
      : { ...hosted, VERDICT_PEERS: onLoopback(peers, this.#cluster) }
  }

  /** Replaces each address at which the file publishes port 4222 of a container with the port of its process. */
  #published(services: Services, text: string): string {
    return text.replaceAll(/127\.0\.0\.1:\d+/g, (address) => {
      const name = replicas.find((each) => services[each]?.ports.includes(`${address}:4222`))
      if (name === undefined) throw new Error(`no server is published at ${address}`)
      return `127.0.0.1:${this.#cluster.member(name).port}`
    })
  }

  /** A text that names folders of a container, with those of this machine instead. */
  #onHost({ volumes }: ComposeService, text: string): string {
    const mounts = volumes.map((volume) =>
      typeof volume === 'string' ? volume.split(':') : [volume.source, volume.target],
    )
    for (const [volume = '', target = ''] of mounts) {
      const path = volume === '.' ? this.home : this.volume(volume)
      mkdirSync(path, { recursive: true })
      text = text.replaceAll(new RegExp(`(?<![\\w/])${target}\\b`, 'g'), path)
    }
    // A container's own folder, and the one above what is mounted there.
    return text.replaceAll(/(?<![\w/.-])\/(tmp|volumes)\b(?!\/verdict-)/g, (_, own: string) => {
      const path = join(this.#cluster.folder, own)
      mkdirSync(path, { recursive: true })
      return path
    })
  }

  #users(): string {
    return readFileSync(join(this.home, 'users.conf'), 'utf8')
  }
}

function find(services: Services, name = ''): ComposeService {
  const found = services[name]
  if (found === undefined) throw new Error(`no such service: ${name}`)
  return found
}
