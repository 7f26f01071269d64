import { spawn } from 'node:child_process'
import { copyFileSync, mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from '@verdict/client'
import { makeManifest } from '@verdict/coordinator'
import { connectNats, type NatsAccess, type NatsStatus, natsVariables, systemRandom } from '@verdict/runtime'
import { afterAll, expect, test } from 'vitest'
import { startConfiguredNats } from '../../../infra/servers/configured-nats.ts'
import { makeCertificates, makeNkey } from '../../../infra/servers/nats-keys.ts'
import { cleanEnvironment, ended, Guard, lineOf, type Process, startOptions } from '../../../infra/servers/process.ts'
import { until } from '../../../infra/servers/until.ts'
import { replicaInGroup } from '../../../infra/servers/verdict.ts'
import { initGroup } from '../../../packages/cli/src/commands/group-init.ts'
import { usersOf } from '../../../packages/cli/src/commands/permissions.ts'
import type { Accounts } from './account.ts'

const folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-renewal-'))
const end = new AsyncDisposableStack()
afterAll(async () => {
  await end.disposeAsync()
  folder.remove()
})

const replicas = ['n1', 'n2', 'n3']
const services = ['checking', 'savings'] as const
const owner = 'teller'
const manifest = makeManifest('main', replicas, systemRandom)
const { users } = usersOf(manifest, { participants: services, clients: [owner], namespace: 'verdict' })

/** What a part has on its disk to log in with. */
const files = { nkey: 'user.nk', ca: 'ca.pem', cert: 'cert.pem', key: 'key.pem' } as const
type Files = Record<keyof typeof files, string>
const filesIn = (...folders: readonly string[]): Files => {
  const path = (name: string): string => join(folder.path, ...folders, name)
  return { nkey: path(files.nkey), ca: path(files.ca), cert: path(files.cert), key: path(files.key) }
}
const copy = (from: Files, to: Files): void => {
  for (const each of Object.keys(files) as (keyof Files)[]) copyFileSync(from[each], to[each])
}

/**
 * Seconds that the server allows for a TLS handshake and for a login. Its default of 2 is too short for a process that
 * starts on a busy machine.
 */
const timeout = 60

/** Makes files for each user, and returns what the server has to know of them. */
function issue(year: string): string {
  const made = join(folder.path, year)
  mkdirSync(made)
  const { ca, server, client } = makeCertificates(made, 'IP:127.0.0.1')
  const known = users.map(({ user, publish, subscribe }) => {
    const { name, seed } = makeNkey()
    const nkey = join(made, `${user}.nk`)
    writeFileSync(nkey, seed)
    mkdirSync(join(made, user))
    copy({ nkey, ca, ...client }, filesIn(year, user))
    return { nkey: name, permissions: { publish, subscribe } }
  })
  const tls = { cert_file: server.cert, key_file: server.key, ca_file: ca, verify: true, timeout }
  return `tls: ${JSON.stringify(tls)}\nauthorization: ${JSON.stringify({ users: known, timeout })}`
}

/** Puts what was issued where each part looks for it. */
function install(year: string): void {
  for (const { user } of users) {
    mkdirSync(join(folder.path, user), { recursive: true })
    copy(filesIn(year, user), filesIn(user))
  }
}

const accessWith = ({ nkey, ca, cert, key }: Files): NatsAccess => ({
  credentials: { nkey },
  tls: { caFile: ca, certFile: cert, keyFile: key },
})

function environmentOf(user: string, servers: string): Record<string, string> {
  const { nkey, ca, cert, key } = filesIn(user)
  return {
    [natsVariables.servers]: servers,
    [natsVariables.nkey]: nkey,
    [natsVariables.ca]: ca,
    [natsVariables.cert]: cert,
    [natsVariables.key]: key,
  }
}

/** Starts a replica, and returns what it logs. */
async function startReplica(replica: string, home: string, servers: string): Promise<Process> {
  const running = end.use(replicaInGroup(home, replica, environmentOf(`main-${replica}`, servers)))
  await running.start()
  return running
}

async function startService(name: string, servers: string): Promise<void> {
  const guard = new Guard('KILL')
  const child = spawn(process.execPath, [...startOptions, join(import.meta.dirname, 'account.ts')], {
    env: cleanEnvironment({
      ACCOUNTS_NAME: name,
      ACCOUNTS_FOLDER: join(folder.path, name, 'store'),
      ...environmentOf(name, servers),
    }),
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  guard.watch(child)
  end.defer(async () => {
    child.kill('SIGKILL')
    await ended(child)
    guard.release()
  })
  await lineOf(child.stdout, /^serving$/, name)
}

test('certificates and logins of all parts are replaced under load, and no transfer is lost for it', async () => {
  const nats = end.use(await startConfiguredNats(issue('old')))
  install('old')
  const servers = `tls://127.0.0.1:${nats.port}`
  const home = join(folder.path, 'group')
  await initGroup(manifest, home)
  const [running] = await Promise.all([
    Promise.all(replicas.map((replica) => startReplica(replica, home, servers))),
    ...services.map((name) => startService(name, servers)),
  ])
  const client = end.use(await connect({ owner, servers, ...accessWith(filesIn(owner)) }))

  const transfer = async (account: string, cents: number): Promise<readonly number[]> => {
    const { value } = await client.transaction(async (tx) => [
      await tx.on<Accounts>('checking').add({ account, cents: -cents }),
      await tx.on<Accounts>('savings').add({ account, cents }),
    ])
    return value
  }
  const done = { anna: 0, ben: 0, carla: 0, dora: 0 }
  const accounts = Object.keys(done) as (keyof typeof done)[]
  const count = (): number => accounts.reduce((sum, account) => sum + done[account], 0)
  const renewed = issue('new')
  let isOver = false
  const working = Promise.all(
    accounts.map(async (account) => {
      while (!isOver) {
        await transfer(account, 1)
        done[account] += 1
      }
    }),
  )
  const more = async (): Promise<void> => {
    const enough = count() + 40
    await Promise.race([working, until(() => count() >= enough)])
  }
  await more()

  // A participant whose certificate is not replaced.
  const errors: string[] = []
  const onStatus = (status: NatsStatus): void => {
    if (status.kind === 'error') errors.push(status.error.message)
  }
  const { cert, key } = filesIn('old', owner)
  const late = await connectNats({ name: 'late', servers, onStatus, ...accessWith({ ...filesIn(owner), cert, key }) })
  end.use(late)
  const validMs = (late.certificateEndsMs?.() ?? 0) - Date.now()
  expect(validMs > 0 && validMs <= 86_400_000).toBe(true)

  install('new')
  await nats.reconfigure(renewed)
  await more()
  isOver = true
  await working

  for (const account of accounts) expect(await transfer(account, 0)).toEqual([-done[account], done[account]])
  for (const { records } of running) expect(records.map(({ msg }) => msg)).toContain('reconnected to NATS')
  await until(() => errors.some((message) => message.includes('rejected the client certificate')))
  for (const { user } of users) {
    const { nkey } = filesIn('old', user)
    const refused = connectNats({ name: user, servers, ...accessWith({ ...filesIn(user), nkey }) })
    await expect(refused).rejects.toThrow(/the server rejected the nkey U/)
  }
})
