import { mkdtempDisposableSync, readdirSync, renameSync, rmSync, symlinkSync, unlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { connect, type NatsConnection } from '@nats-io/transport-node'
import { type GroupId, namespace, ownerName, participantName, permissionsOf, type Role } from '@verdict/protocol'
import { connectNats, type NatsStatus } from '@verdict/runtime'
import { matchesSubject } from '@verdict/runtime/internal'
import { createLog } from '@verdict/telemetry'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { Cluster } from '../../../infra/servers/cluster.ts'
import { natsProgram, startNats, whyNoNatsServer } from '../../../infra/servers/nats.ts'
import recorded from '../../../packages/cli/test/recorded-tokens.json' with { type: 'json' }
import { verdictUnder } from '../../../packages/cli/test/replica/replica.ts'
import { readAccess } from '../../../packages/runtime/src/nats/access.ts'
import { serverPermissions } from '../../../packages/server/src/server/access/roles.ts'
import { readSecrets } from '../../../packages/server/src/server/access/secret.ts'
import { type Holder, makeToken } from '../../../packages/server/src/server/access/tokens.ts'
import { startNatsServer } from '../../../packages/server/src/server/nats-server.ts'
import { addressOf, type Peer } from '../../../packages/server/src/server/peers.ts'

// What the `nats-server` of a server accepts. No replica runs here.

const patienceMs = 60_000
const within = namespace()
const old = recorded.secret
const next = `verdict-secret-2-0-${'ab'.repeat(32)}`
const foreign = `verdict-secret-3-0-${'cd'.repeat(32)}`
const stack = new AsyncDisposableStack()
const revoked = join(stack.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-tokens-'))).path, 'revoked')
const cluster = stack.use(new Cluster())
const lines: string[] = []
const log = createLog({ name: 'test', level: 'info', destination: { write: (line) => void lines.push(line) } })
let lone: Peer

afterAll(() => stack.disposeAsync())

async function peer(name: string): Promise<Peer> {
  return { name, host: '127.0.0.1', port: (await cluster.createMember(name)).port }
}

async function start(secret: string, self: Peer, peers: readonly Peer[], file?: string) {
  vi.stubEnv('PATH', dirname(natsProgram()))
  const options = { secrets: readSecrets(secret), namespace: within, self, peers, listen: undefined, revoked: file }
  const server = await startNatsServer(options, log).finally(() => vi.unstubAllEnvs())
  stack.defer(() => server.stop())
  return server
}

function tokenOf(secret: string, at: Peer, holder: Partial<Holder> = {}, wallMs = Date.now()): string {
  return makeToken(readSecrets(secret), [addressOf(at)], { name: 'orders', role: 'service', ...holder }, wallMs)
}

/** Returns a token that trusts the same servers as another one, so that only the server can refuse it. */
const trusting = (token: string, other: string) => token.replace(/~.*@/, /~.*@/.exec(other)?.[0] ?? '')

async function open(servers: string): Promise<NatsConnection> {
  const { addresses, options } = readAccess({ servers }, {})
  const connection = await connect({ ...options, servers: [...addresses], reconnect: false })
  onTestFinished(() => connection.close())
  return connection
}

const logIn = async (servers: string) => (await connectNats({ servers, name: 'test' })).close()

/** Returns the subjects that NATS lets a token use. */
async function allowed(token: string, subjects: readonly string[]) {
  const connection = await open(token)
  const refused = { publish: new Set<string>(), subscription: new Set<string>() }
  const last = 'refused.at.last'
  const reported = (async () => {
    for await (const status of connection.status()) {
      if (status.type !== 'error') continue
      const { operation, subject } = status.error as unknown as { operation: keyof typeof refused; subject: string }
      if (subject === last) return
      refused[operation].add(subject)
    }
  })()
  for (const subject of subjects) connection.publish(subject)
  for (const subject of subjects) connection.subscribe(subject, { callback() {} })
  connection.publish(last)
  await reported
  return {
    publish: subjects.filter((subject) => !refused.publish.has(subject)),
    subscribe: subjects.filter((subject) => !refused.subscription.has(subject)),
  }
}

/** Resolves when a call that is sent with one token arrives at the holder of another. */
async function call(from: string, to: string): Promise<void> {
  const [sender, receiver] = [await open(from), await open(to)]
  const calls = receiver.subscribe('verdict.v1.call.orders.*', { callback() {} })
  await vi.waitUntil(() => {
    sender.publish('verdict.v1.call.orders.orders')
    return calls.getReceived() > 0
  }, patienceMs)
}

test('a server says how to install nats-server if that is missing', async () => {
  const self = await peer('a')
  const options = {
    secrets: readSecrets(old),
    namespace: within,
    self,
    peers: [self],
    listen: undefined,
    revoked: undefined,
  }
  vi.stubEnv('PATH', '')
  await expect(startNatsServer(options, log).finally(() => vi.unstubAllEnvs())).rejects.toThrow(
    'apt install nats-server',
  )
})

describe.skipIf(whyNoNatsServer() !== undefined)('the NATS of a server', () => {
  beforeAll(async () => {
    lone = await peer('a')
    writeFileSync(revoked, '')
    await start(old, lone, [lone], revoked)
  })

  describe('permissions', () => {
    const group = 'main_abcdefghijklm' as GroupId
    const permissionsFor = (name: string, calls?: readonly string[], of = group) => {
      const owner = ownerName(name)
      const participant: Role = { kind: 'participant', participant: participantName(name) }
      const client: Role = { kind: 'client', owner, ...(calls && { calls: calls.map(participantName) }) }
      const all = (...roles: readonly Role[]) => roles.map((role) => permissionsOf(role, within))
      return {
        service: all(participant, client),
        participant: all(participant),
        client: all(client),
        tool: all({ kind: 'tool', owner }),
        operator: all({ kind: 'operator', owner }, client),
        replica: all({ kind: 'replica', group: of, replica: name }),
        server: [serverPermissions(within)],
      }
    }
    const everyone = [
      permissionsFor('orders'),
      permissionsFor('orders', ['orders', 'stock', 'ledger', 'mail'], 'main_bbbbbbbbbbbbb' as GroupId),
      permissionsFor('stock'),
    ].flatMap((each) => Object.values(each).flat())
    const patterns = [
      ...everyone.flatMap((each) => [...each.publish, ...each.subscribe]),
      'other.v1.call.orders.orders',
      '_INBOX.x',
    ]
    const subjects = [...new Set(patterns.map((pattern) => pattern.replaceAll(/[*>]/g, 'x')))]
    const expected = (role: Holder['role'], calls?: readonly string[]) => {
      const granted = (act: 'publish' | 'subscribe') =>
        subjects.filter((subject) =>
          permissionsFor('orders', calls)[role].some((each) =>
            each[act].some((pattern) => matchesSubject(pattern.split('.'), subject.split('.'))),
          ),
        )
      return { publish: granted('publish'), subscribe: granted('subscribe') }
    }

    test.each(Object.entries(recorded.tokens))(
      'a recorded token for the role %s has exactly those of a NATS user',
      async (role, token) => {
        const here = token.replace(/@.*/, `@${addressOf(lone)}`)
        expect(await allowed(here, subjects)).toEqual(expected(role as Holder['role']))
      },
    )

    test.each([{ role: 'replica', group }, { role: 'server' }] as const)(
      'the $role has exactly its own',
      async (holder) => {
        expect(await allowed(tokenOf(old, lone, holder), subjects)).toEqual(expected(holder.role))
      },
    )

    test.each([
      ['service', ['stock', 'ledger', 'orders']],
      ['client', ['stock', 'ledger']],
    ] as const)('--calls lets a %s call only the listed participants', async (role, calls) => {
      const flags = ['--peers', addressOf(lone), '--role', role, '--calls', 'Stock', '--calls', 'ledger']
      const { out } = await verdictUnder({ VERDICT_SECRET: old }, 'token', 'orders', ...flags)
      expect(await allowed(out, subjects)).toEqual(expected(role, calls))
    })
  })

  test('refuses a token of another secret, which in turn does not trust the server', async () => {
    const token = tokenOf(foreign, lone)
    await expect(logIn(trusting(token, tokenOf(old, lone)))).rejects.toThrow('the server rejected the token')
    await expect(logIn(token)).rejects.toThrow('the server has another secret')
  })

  test('refuses a token whose name was edited', async () => {
    const token = tokenOf(old, lone)
    const claims = (text: string) => text.split('.')[1] ?? ''
    const edited = token.replace(claims(token), claims(tokenOf(old, lone, { name: 'stock' })))
    await expect(logIn(edited)).rejects.toThrow('the server rejected the token')
  })

  test('refuses logins without a token', async () => {
    const { tls } = readAccess({ servers: tokenOf(old, lone) }, {}).options
    for (const login of [{}, { user: 'orders', pass: 'secret' }, { token: old }])
      await expect(connect({ servers: addressOf(lone), tls: { ...tls }, ...login })).rejects.toThrow(
        /authorization|authentication/i,
      )
    await expect(logIn(addressOf(lone))).rejects.toThrow('use the output of `verdict token` as the address')
  })

  test('is the only kind of server to which a service sends its token', async () => {
    await using plain = await startNats()
    const token = tokenOf(old, lone).replace(/@.*/, `@${new URL(plain.url).host}`)
    await expect(logIn(token)).rejects.toThrow(/tls.*Check that `verdict server` runs there/)
  })

  test('disconnects a revoked service, ignores a damaged file, and accepts a new token', async () => {
    const save = (text: string) => {
      writeFileSync(`${revoked}.new`, text)
      renameSync(`${revoked}.new`, revoked)
    }
    const revokedMs = Date.now() - 5_000
    const leaked = tokenOf(old, lone, { name: 'mail' }, revokedMs)
    const statuses: NatsStatus[] = []
    await using service = await connectNats({
      servers: leaked,
      name: 'mail',
      onStatus: (status) => statuses.push(status),
    })
    const others = [
      await open(tokenOf(old, lone, {}, revokedMs)),
      await open(tokenOf(old, lone, { name: 'mail', role: 'server' }, revokedMs)),
    ]

    save(`mail ${new Date(revokedMs).toISOString()}\n`)
    await expect.poll(() => service.trouble?.(0)).toMatch(/rejected the token.*revoked/)
    expect(statuses).toContainEqual(expect.objectContaining({ kind: 'disconnected' }))
    await Promise.all(others.map((connection) => connection.flush()))

    save(`${leaked}\n`)
    await expect.poll(() => lines.join()).toContain('The earlier revocations stay in effect. Line 1')
    await expect(logIn(leaked)).rejects.toThrow('It was revoked')
    await expect(logIn(tokenOf(old, lone, { name: 'mail', role: 'operator' }, revokedMs))).rejects.toThrow(
      'It was revoked',
    )
    await logIn(tokenOf(old, lone, { name: 'mail' }))
    expect(lines.join()).not.toContain('eyJ')
    expect(lines.join()).not.toContain('will only fetch valid account keys')
  })

  describe('whose temporary files were deleted', () => {
    async function startAndClean() {
      const temporary = stack.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-cleaned-'))).path
      const [self, file] = [await peer('a'), join(temporary, 'revoked')]
      writeFileSync(file, '')
      vi.stubEnv('TMPDIR', temporary)
      await start(old, self, [self], file)
      const folder = join(temporary, String(readdirSync(temporary).find((name) => name !== 'revoked')))
      rmSync(folder, { recursive: true })
      const connection = await open(tokenOf(old, self))
      return { temporary, folder, connection, revoke: () => writeFileSync(file, `orders ${new Date().toISOString()}`) }
    }

    test('still applies a revocation', async () => {
      const { connection, revoke } = await startAndClean()
      revoke()
      await expect.poll(() => connection.isClosed()).toBe(true)
    })

    test('writes no key to a folder that has taken their place, and retries the revocation', async () => {
      const { temporary, folder, connection, revoke } = await startAndClean()
      symlinkSync(temporary, folder)
      revoke()
      await expect.poll(() => lines.join()).toContain(`${folder} does not belong to this server`)
      expect(readdirSync(temporary)).not.toContain('key.pem')
      unlinkSync(folder)
      await expect.poll(() => connection.isClosed()).toBe(true)
    })
  })

  test('refuses a route from a server with the certificate of another secret', async () => {
    const peers = [await peer('a'), await peer('b')] as const
    // The second server trusts the first, so only the first can refuse.
    await Promise.all([start(old, peers[0], peers), start(`${foreign},${old}`, peers[1], peers)])
    const [receiver, sender] = [await open(tokenOf(old, peers[0])), await open(tokenOf(foreign, peers[1]))]
    const calls = receiver.subscribe('verdict.v1.call.orders.*', { callback() {} })
    const refusals = () => lines.filter((line) => /route handshake error.*unknown authority/.test(line)).length
    const before = refusals()
    await vi.waitUntil(() => {
      sender.publish('verdict.v1.call.orders.orders')
      return refusals() >= before + 2
    }, patienceMs)
    await receiver.flush()
    expect(calls.getReceived()).toBe(0)
  })

  // The servers restart one at a time, so each phase runs beside the next.
  test.each([
    { phases: 'old and old,new', secrets: [old, `${old},${next}`], made: [old, old] },
    { phases: 'old,new and new,old', secrets: [`${old},${next}`, `${next},${old}`], made: [old, `${old},${next}`] },
    { phases: 'new,old and new', secrets: [`${next},${old}`, next], made: [`${old},${next}`, `${old},${next}`] },
  ] as const)('passes calls between the phases $phases of a rotation', async ({ secrets, made }) => {
    const peers = [await peer('a'), await peer('b')] as const
    await Promise.all([start(secrets[0], peers[0], peers), start(secrets[1], peers[1], peers)])
    await call(tokenOf(made[0], peers[0]), tokenOf(made[1], peers[1]))
    await logIn(tokenOf(made[1], peers[0]))
  })

  test('refuses the old tokens after a rotation', async () => {
    const self = await peer('a')
    await start(next, self, [self])
    await expect(logIn(trusting(tokenOf(old, self), tokenOf(next, self)))).rejects.toThrow(
      'the server rejected the token',
    )
  })
})
