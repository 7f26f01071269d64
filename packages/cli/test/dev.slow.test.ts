import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { connect } from '@verdict/client'
import { defineParticipant, operation, type Resource, refuse } from '@verdict/participant'
import { memoryResource, type SimulatedSession } from '@verdict/testing'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { z } from 'zod'
import { natsProgram, startBroker, whyNoNatsServer } from '../../../infra/servers/nats.ts'
import { freePort } from '../../../infra/servers/port.ts'
import { cleanEnvironment, ended, Guard, lineOf, startOptions } from '../../../infra/servers/process.ts'
import type { RunningDev } from '../src/dev/run.ts'
import { logIn } from './console-login.ts'
import { FakeGroup } from './fake-group.ts'
import { fieldsIn, releasedFields } from './reference.ts'
import { inquireAboutNewerBranch } from './replica/newer-branch.ts'
import { verdict } from './replica/replica.ts'

const main = join(import.meta.dirname, '..', 'src', 'main.ts')
let folder: string
let end: AsyncDisposableStack

beforeEach(() => {
  end = new AsyncDisposableStack()
  const made = mkdtempDisposableSync(join(tmpdir(), 'verdict-dev-'))
  end.defer(() => made.remove())
  folder = join(made.path, '.verdict')
})
afterEach(() => end.disposeAsync())

/** A `verdict dev` as a process, which may end by itself. */
class Dev {
  readonly child: ChildProcess
  readonly out: Promise<string>
  readonly err: Promise<string>
  readonly #first: Promise<RegExpExecArray>

  constructor(args: readonly string[], environment: Readonly<Record<string, string>> = {}) {
    const command = [...startOptions, main, 'dev', '--folder', folder, ...args]
    const child = spawn(process.execPath, command, {
      env: cleanEnvironment({ PATH: '/usr/bin:/bin', ...environment }),
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    const guard = new Guard('KILL')
    guard.watch(child)
    end.defer(async () => {
      await this.end('SIGKILL')
      guard.release()
    })
    this.child = child
    this.out = text(child.stdout)
    this.err = text(child.stderr)
    this.#first = lineOf(child.stdout, /^\{.*\}$/, 'verdict dev')
    this.#first.catch(() => {})
  }

  /** What it prints once services can begin. */
  async ready(): Promise<RunningDev> {
    return JSON.parse((await this.#first)[0]) as RunningDev
  }

  async end(signal: 'SIGINT' | 'SIGKILL'): Promise<number | null> {
    this.child.kill(signal)
    return this.code()
  }

  async code(): Promise<number | null> {
    await ended(this.child)
    return this.child.exitCode
  }
}

const start = (...args: string[]): Dev => new Dev(['--json', ...args])
const own = ['--broker', 'own', '--port']

test('verdict dev is enough for a transaction between two services, and Ctrl-C stops it', async () => {
  const dev = start(...own, String(await freePort()))
  const running = await dev.ready()
  expect(fieldsIn(running)).toEqual(releasedFields.RunningDev)
  const { url } = running
  const run = ({ cents }: { cents: number }, { table }: SimulatedSession) => table.add('cents', cents)
  const close = (): never => {
    throw refuse('closed')
  }
  const operations = { deposit: operation({ input: z.object({ cents: z.number() }), run }), close }
  const define = (name: string) => defineParticipant({ name, resource: memoryResource(), operations })
  const alice = define('alice')
  const bob = define('bob')
  end.use(await alice.serve({ servers: url, settings: { callLookMs: 100 } }))
  end.use(await bob.serve({ servers: url }))
  const client = end.use(await connect({ servers: url, owner: 'test' }))
  const { value, receipt } = await client.transaction(async (tx) => [
    await tx.on<typeof alice>('alice').deposit({ cents: -70 }),
    await tx.on<typeof bob>('bob').deposit({ cents: 70 }),
  ])
  expect(value).toEqual([-70, 70])
  expect(await verdict('status', '--servers', url)).toMatchObject({ code: 0, err: '' })

  const { cookie, urlOf } = await logIn(running.console)
  const read = async (path: string): Promise<string> => (await fetch(urlOf(path), { headers: { cookie } })).text()
  await client.transaction((tx) => tx.after<typeof alice>('alice').close())
  await expect.poll(() => read('/checks'), { timeout: 30_000 }).toMatch(/Action needed.*alice.* failed/)
  await expect.poll(() => read('/'), { timeout: 30_000 }).toContain('A deferred call from alice has failed permanently')
  expect(await read('/store')).toMatch(/>alice<.*>bob</s)
  const [, picture = ''] =
    new RegExp(`<a href="([^"]*${receipt.id})"(?:(?!</tr>).)*Committed`).exec(await read('/transaction')) ?? []
  expect(await read(picture)).toContain('COMMITTED: on a majority of disks')
  const onePhase = await client.transaction((tx) => tx.on<typeof bob>('bob').deposit({ cents: 1 }))
  expect(await read(`/transaction?name=${onePhase.receipt.id}`)).toMatch(/committed.*in one phase by bob/s)

  const second = start()
  expect(await second.code()).toBe(1)
  expect(await second.err).toMatch(
    new RegExp(`is already running in ${folder}: process ${running.pid} on .*, at ${url}\\.`),
  )

  dev.child.kill('SIGTERM') // npm forwards a Ctrl-C that the processes have already had: two at once count as one
  expect(await dev.end('SIGINT')).toBe(0)
  expect(await complaints(dev)).toBe('')
})

/** Its error output, without the hint that stopping takes long, which a busy machine causes. */
async function complaints({ err }: { readonly err: Promise<string> }): Promise<string> {
  return (await err).replace('Still stopping. Press Ctrl-C again to exit immediately.\n', '')
}

/** The same participant on a database that the group would remember. */
function lasting<R extends Resource<SimulatedSession>>(resource: R): R {
  const begin = resource.start.bind(resource)
  resource.start = async (context) => {
    const { store, ...facts } = await begin(context)
    const { place: location, text } = store ?? expect.unreachable()
    return { ...facts, store: { place: location, lineage: location, text } }
  }
  return resource
}

test('a service may restart on a recreated database', async () => {
  const { url } = await start(...own, String(await freePort())).ready()
  const run = (_: unknown, { table }: SimulatedSession) => table.add('cents', 1)
  const operations = { deposit: operation({ input: z.unknown(), run }) }
  const client = end.use(await connect({ servers: url, owner: 'test' }))
  for (const _database of ['yesterday', 'today']) {
    const alice = defineParticipant({ name: 'alice', resource: lasting(memoryResource({})), operations })
    await using _serving = await alice.serve({ servers: url })
    expect((await client.transaction((tx) => tx.on<typeof alice>('alice').deposit({}))).value).toBe(1)
  }
})

test('verdict dev keeps its group after it is killed, and creates a new group only with --fresh', async () => {
  const port = String(await freePort())
  const killed = start('--replicas', '3', ...own, port)
  const { group, replicas } = await killed.ready()
  expect(replicas).toEqual(['n1', 'n2', 'n3'])
  await killed.end('SIGKILL')

  const other = start('--replicas', '1')
  expect(await other.code()).toBe(2)
  expect(await other.err).toMatch(/has 3 replicas, not 1\. .*--fresh/)

  const halfMade = join(folder, 'group.draft-1')
  mkdirSync(halfMade)
  const again = start(...own, port)
  expect(await again.ready()).toMatchObject({ group, replicas, url: `nats://127.0.0.1:${port}` })
  expect(existsSync(halfMade)).toBe(false)
  expect(await again.end('SIGINT')).toBe(0)
  expect(await complaints(again)).toBe('')

  writeFileSync(join(folder, 'group', 'manifest.json'), '{')
  const damaged = start(...own, port)
  expect(await damaged.code()).toBe(1)
  expect(await damaged.err).toMatch(/manifest is not JSON.*start over with --fresh/)

  const fresh = start('--fresh', ...own, port)
  const begun = await fresh.ready()
  expect(begun.replicas).toEqual(['n1'])
  expect(begun.group).not.toBe(group)
  await fresh.end('SIGINT')
  expect(await fresh.err).toMatch(/the group in .* and all its recorded outcomes are deleted/)
  expect(readFileSync(join(folder, '.gitignore'), 'utf8')).toBe('*\n')
})

test('verdict dev prints the variables to set, and the port that it chose if the requested port was in use', async () => {
  const taken = createServer().listen(0, '127.0.0.1')
  await once(taken, 'listening')
  end.defer(() => void taken.close())
  const address = taken.address()
  const port = typeof address === 'object' ? (address?.port ?? 0) : 0
  const dev = new Dev(['--port', String(port), '--broker', 'own', '--group', 'shop', '--namespace', 'staging'])
  const [, chosen] = await lineOf(
    dev.child.stdout ?? expect.unreachable(),
    /VERDICT_NATS_URL=nats:\/\/127\.0\.0\.1:(\d+)/,
    'it',
  )
  expect(Number(chosen)).toBeGreaterThan(port)
  await dev.end('SIGINT')
  const output = await dev.out
  expect(output).toContain('Verdict is running for development')
  expect(output).toContain(`Port ${port} is in use`)
  expect(output).toContain(`verdict status --servers nats://127.0.0.1:${chosen} --group shop --namespace staging`)
  expect(output).toMatch(/VERDICT_GROUP=shop .*\n.*VERDICT_NAMESPACE=staging /)
  expect(output).toContain('VERDICT_ESCAPES=warn')
  expect(output).toContain('max_prepared_transactions')
})

test('two `verdict dev` processes run side by side, and --port leaves port 7070 to other consoles', async () => {
  const first = await start(...own, String(await freePort())).ready()
  const taken = new URL(first.console).port
  expect(taken).not.toBe('7070')
  folder = join(folder, '..', 'second')
  const consolePort = String(await freePort())
  const second = await start(...own, new URL(first.url).port, '--console-port', consolePort).ready()
  expect(second.url).not.toBe(first.url)
  expect(new URL(second.console).port).toBe(consolePort)
  for (const running of [first, second]) expect((await fetch(running.console)).status).toBe(200)
  folder = join(folder, '..', 'third')
  const third = start(...own, String(await freePort()), '--console-port', taken)
  expect(await third.code()).toBe(1)
  expect(await third.err).toMatch(/The console cannot use its port: .*--console-port/)
})

test('VERDICT_NATS_URL selects a running server or the port of a new one, and an option overrides it', async () => {
  const port = await freePort()
  const url = `nats://127.0.0.1:${port}`
  const begun = new Dev(['--json'], { VERDICT_NATS_URL: url })
  expect(await begun.ready()).toMatchObject({ url, broker: 'own' })
  folder = join(folder, '..', 'other')
  const joined = new Dev(['--json', '--namespace', 'other'], { VERDICT_NATS_URL: `"${url}"\n` })
  expect(await joined.ready()).toMatchObject({ url, broker: 'given' })
  await joined.end('SIGINT')
  const namesake = new Dev(['--json'], { VERDICT_NATS_URL: url })
  expect(await namesake.code()).toBe(1)
  expect(await namesake.err).toContain(`is already running at ${url}`)
  const unreachable = new Dev(['--json', '--servers', `127.0.0.1:${await freePort()}`], { VERDICT_NATS_URL: url })
  expect(await unreachable.code()).toBe(4)
  expect(await unreachable.err).toContain('connection refused')
})

test('a second Ctrl-C does not wait for a server that hangs', async () => {
  const server = await startBroker('own')
  end.defer(() => server.stop())
  const dev = start('--servers', server.url)
  await dev.ready()
  await server.pause()
  dev.child.kill('SIGINT')
  await lineOf(dev.child.stderr ?? expect.unreachable(), /Press Ctrl-C again to exit immediately/, 'it')
  expect(await dev.end('SIGINT')).toBe(1)
  expect(await dev.err).not.toContain('Shutdown timed out')
})

test('verdict dev prefers a nats-server on PATH, stops it on exit, and reports if it dies', async ({ skip }) => {
  const why = whyNoNatsServer()
  skip(why !== undefined, why)
  const port = String(await freePort())
  const bin = dirname(folder)
  const pidFile = join(bin, 'pid')
  writeFileSync(join(bin, 'nats-server'), `#!/bin/sh\necho $$ > ${pidFile}\nexec ${natsProgram()} "$@"\n`, {
    mode: 0o755,
  })
  const environment = { PATH: `${bin}:/usr/bin:/bin` }
  const killed = new Dev(['--json', '--port', port], environment)
  const { url, broker } = await killed.ready()
  expect(broker).toBe('nats-server')
  await killed.end('SIGKILL')
  await vi.waitFor(() => expect(freeAgain(Number(port))).resolves.toBe(true))
  const again = new Dev(['--json', '--port', port], environment)
  expect(await again.ready()).toMatchObject({ url, broker })
  expect(await again.end('SIGINT')).toBe(0)
  expect(await freeAgain(Number(port))).toBe(true)
  const missing = new Dev(['--json', '--port', port], environment)
  await missing.ready()
  process.kill(Number(readFileSync(pidFile, 'utf8')), 'SIGKILL')
  expect(await missing.code()).toBe(1)
  expect(await missing.err).toContain('nats-server has exited')
})

test('verdict dev exits if its store is an old copy, and does not start on it again', async () => {
  const args = [...own, String(await freePort())]
  const dev = start(...args)
  const { url, group } = await dev.ready()
  await inquireAboutNewerBranch(url, group)
  expect([await dev.code(), await dev.err]).toEqual([1, expect.stringContaining('the store is an old copy')])
  const again = start(...args)
  expect([await again.code(), await again.err]).toEqual([1, expect.stringMatching(/old copy.*--fresh/)])
})

async function freeAgain(port: number): Promise<boolean> {
  const probe = createServer().listen(port, '127.0.0.1')
  try {
    await once(probe, 'listening')
    return true
  } catch {
    return false
  } finally {
    probe.close()
  }
}

test.each([
  [['--replicas', '2'], 'Expected 1, 3, 5 or 7'],
  [['--host', '0.0.0.0:4222'], 'without a port'],
  [['--port', '0'], 'Expected a port'],
  [['--servers', 'nats://127.0.0.1', '--port', '4222'], 'cannot be used with'],
  [['--broker', 'mine'], 'Allowed choices are own, nats-server'],
])('verdict dev refuses %j', async (args, why) => {
  const { code, err } = await new FakeGroup().run('dev', '--folder', folder, ...args)
  expect(code).toBe(2)
  expect(err).toContain(why)
})

// Only Linux has a second loopback address by default.
test.runIf(process.platform === 'linux')(
  'verdict dev listens on the address of --host, and warns that it has no login',
  async () => {
    const port = await freePort()
    const dev = start(...own, String(port), '--host', '127.0.0.2')
    const { url, console: link } = await dev.ready()
    expect([url, new URL(link).hostname]).toEqual([`nats://127.0.0.2:${port}`, '127.0.0.1'])
    expect(await verdict('status', '--servers', url)).toMatchObject({ code: 0 })
    await dev.end('SIGINT')
    expect(await dev.err).toContain('listens on 127.0.0.2 and has no login')
  },
)
