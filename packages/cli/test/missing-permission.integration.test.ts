import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from '@verdict/client'
import { groupIdOf, type Manifest, makeManifest, parseManifest } from '@verdict/coordinator'
import { defineParticipant, operation, type ParticipantEvent } from '@verdict/participant'
import { type Epoch, makeId, namespace, ownerName, parseGroupId, permissionsOf, type Role } from '@verdict/protocol'
import type { ReplicaId } from '@verdict/raft'
import { connectNats, type NatsStatus, systemClock, systemRandom } from '@verdict/runtime'
import { memoryResource } from '@verdict/testing'
import { afterAll, beforeEach, expect, test, vi } from 'vitest'
import { z } from 'zod'
import { type ConfiguredNats, startConfiguredNats } from '../../../infra/servers/configured-nats.ts'
import { replicaInGroup } from '../../../infra/servers/verdict.ts'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { answer } from '../../server/src/replica/health.ts'
import { startMemoryReplica } from '../../testing/test/memory-replica.ts'
import { type NatsUser, usersOf } from '../src/commands/permissions.ts'
import { runProgram } from '../src/program.ts'
import { withGroupClient } from '../src/requests/connection.ts'
import type { Terminal } from '../src/terminal/terminal.ts'
import { healthOf, verdict } from './replica/replica.ts'

type Kind = Role['kind']
type Act = 'publish' | 'subscribe'
type Channel = 'log' | '/readyz' | 'onEvent' | 'warning' | 'serve' | 'connect' | 'command'

/** All subjects that each role needs, and where a missing one is reported at the start. G is the group. */
const table: readonly (readonly [Kind, Act, subject: string, ...Channel[]])[] = [
  ['replica', 'publish', 'raft.G.n1.*', 'log', '/readyz'],
  ['replica', 'publish', 'ctl.G.*', 'log', '/readyz'],
  ['replica', 'publish', 'ctl.G.*.*', 'log', '/readyz'],
  ['replica', 'publish', 'news.G', 'log', '/readyz'],
  ['replica', 'publish', 'store.*.*', 'log'],
  ['replica', 'publish', 'ans.*.*.g.G.n1', 'log', '/readyz'],
  ['replica', 'subscribe', 'raft.G.*.n1', 'log', '/readyz'],
  ['replica', 'subscribe', 'raft.G.*.n1.*', 'log'],
  ['replica', 'subscribe', 'hello.main.*', 'log', '/readyz'],
  ['replica', 'subscribe', 'group.G.*', 'log', '/readyz'],
  ['replica', 'subscribe', 'look.G.*', 'log', '/readyz'],
  ['replica', 'subscribe', 'status.G.n1.*', 'log', '/readyz'],
  ['replica', 'subscribe', 'operate.G.*', 'log', '/readyz'],
  ['replica', 'subscribe', 'vote.G.*', 'log', '/readyz'],
  ['replica', 'subscribe', 'vote.G.*.*', 'log'],
  ['replica', 'subscribe', 'store.*.groups', 'log'],
  ['participant', 'publish', 'vote.*.payments', 'onEvent'],
  ['participant', 'publish', 'store.payments', 'onEvent'],
  ['participant', 'publish', 'store.payments.*', 'onEvent'],
  ['participant', 'publish', 'ans.*.*.p.payments', 'onEvent'],
  ['participant', 'subscribe', 'call.payments.*', 'onEvent', 'serve'],
  ['participant', 'subscribe', 'call.payments.*.*', 'onEvent', 'serve'],
  ['participant', 'subscribe', 'ctl.*.payments', 'onEvent', 'serve'],
  ['participant', 'subscribe', 'ctl.*.payments.*', 'onEvent', 'serve'],
  ['participant', 'subscribe', 'news.*', 'onEvent', 'serve'],
  ['participant', 'subscribe', 'store.payments', 'onEvent'],
  ['participant', 'subscribe', 'store.payments.*', 'onEvent'],
  ['participant', 'subscribe', 'store.payments.*.*', 'onEvent'],
  ['client', 'publish', 'hello.*.checkout', 'connect'],
  ['client', 'publish', 'look.*.checkout', 'warning'],
  ['client', 'publish', 'call.*.checkout', 'warning'],
  ['client', 'publish', 'call.*.*.checkout', 'warning'],
  ['client', 'publish', 'group.*.checkout', 'warning'],
  ['client', 'subscribe', 'ans.checkout.>', 'connect'],
  ['tool', 'publish', 'hello.*.board', 'command'],
  ['tool', 'publish', 'look.*.board', 'command'],
  ['tool', 'publish', 'status.*.*.board', 'command'],
  ['tool', 'subscribe', 'ans.board.>', 'command'],
  ['operator', 'publish', 'hello.*.ops', 'command'],
  ['operator', 'publish', 'look.*.ops', 'command'],
  ['operator', 'publish', 'status.*.*.ops', 'command'],
  ['operator', 'publish', 'operate.*.ops', 'command'],
  ['operator', 'subscribe', 'ans.ops.>', 'command'],
]

const replica = 'n1' as ReplicaId
const manifest = makeManifest('main', [replica], systemRandom)
const names = {
  replica: 'main-n1',
  participant: 'payments',
  client: 'checkout',
  tool: 'board',
  operator: 'ops',
} as const
const usersFor = (made: Manifest): readonly NatsUser[] =>
  usersOf(made, {
    participants: [names.participant],
    clients: [names.client],
    tools: [names.tool],
    operators: [names.operator],
    namespace: 'verdict',
  }).users
const group = groupIdOf(manifest)
const inFull = (subject: string): string => `verdict.v1.${subject.replace('G', group)}`
const userWithout = (row: number): string => `${table[row]?.[0]}-${row}`

const granting = (users: readonly Pick<NatsUser, 'user' | Act>[]): string =>
  `authorization: ${JSON.stringify({
    users: users.map(({ user, publish, subscribe }) => ({
      user,
      password: 'secret',
      permissions: { publish, subscribe },
    })),
  })}`
const without = (all: readonly NatsUser[], user: string, act: Act, subject: string): NatsUser => {
  const printed = all.find((each) => each.user === user)
  if (!printed?.[act].includes(subject)) throw new Error(`${user} has no ${subject} that could be taken away.`)
  const left = printed[act].filter((each) => each !== subject)
  return { ...printed, [act]: left.length === 0 ? ['nothing'] : left } // an empty list allows everything
}

const end = new AsyncDisposableStack()
let nats: ConfiguredNats
let started: Promise<void> | undefined
const loginOf = (user: string): string => `nats://${user}:secret@127.0.0.1:${nats.port}`
const start = async (): Promise<void> => {
  const all = usersFor(manifest)
  const lacking = table.map(([kind, act, subject], row) => ({
    ...without(all, names[kind], act, inFull(subject)),
    user: userWithout(row),
  }))
  nats = end.use(await startConfiguredNats(granting([...all, ...lacking])))
  const bus = end.use(await connectNats({ servers: loginOf(names.replica), name: replica }))
  const world = { clock: systemClock, random: systemRandom, bus }
  const coordinator = await startMemoryReplica(world, { manifest, replica })
  end.defer(() => coordinator.stop())
}
beforeEach(() => {
  started ??= start()
  return started
})
afterAll(() => end.disposeAsync())

test('the table lists every subject that each role needs', () => {
  const acts = ['publish', 'subscribe'] as const
  const needed = usersFor(manifest).flatMap(({ user, ...printed }) =>
    acts.flatMap((act) => printed[act].map((subject) => `${user} ${act} ${subject}`)),
  )
  const rows = table.map(([kind, act, subject]) => `${names[kind]} ${act} ${inFull(subject)}`)
  // Operator commands log in as the replica on whose machine they run.
  const besideReplica = rows
    .filter((row) => row.startsWith(`${names.operator} `))
    .map((row) => row.replace(names.operator, names.replica).replace(`.${names.operator}`, '.replica'))
  expect([...rows, ...besideReplica].toSorted()).toEqual(needed.toSorted())
})

const definePayments = () =>
  defineParticipant({
    name: names.participant,
    resource: memoryResource({}),
    operations: { count: operation({ input: z.undefined(), run: () => 1 }) },
  })

type Reports = Partial<Record<Channel, string>>

const failureOf = async (begun: Promise<AsyncDisposable>): Promise<string | undefined> => {
  try {
    await using _begun = await begun
    return undefined
  } catch (error) {
    return String(error)
  }
}

/** Runs a command that needs the subject. */
const command = async (name: string, servers: string, subject: string): Promise<Reports> => {
  const { name: of, incarnation } = parseGroupId(group)
  const owner = ownerName(name)
  const id = makeId({ group: of, incarnation, epoch: 1 as Epoch, owner, mark: 'kept' }, systemRandom.bytes(12))
  const order = ['txn', 'abort', id, '--by', name, '--because', 'a test', '--yes']
  const needing: Readonly<Record<string, readonly string[]>> = { look: ['txn', 'show', id], operate: order }
  const args = needing[subject.split('.')[0] ?? ''] ?? ['status']
  const errors: string[] = []
  const terminal: Terminal = { out: () => {}, err: (text) => errors.push(text), paint: (_, text) => text }
  const context = { terminal, wallMs: Date.now, random: systemRandom, withGroupClient }
  const code = await runProgram([...args, '--servers', servers, '--owner', name], 'test', context)
  return { command: `${code}: ${errors.join('')}` }
}

/** What a role reports while it starts, and where. */
const begin: Readonly<Record<Kind, (servers: string, subject: string) => Promise<Reports>>> = {
  async replica(servers) {
    const log: string[] = []
    const onStatus = (status: NatsStatus): void => {
      if (status.kind === 'error') log.push(status.error.message)
    }
    const permissions = [permissionsOf({ kind: 'replica', group, replica }, namespace())]
    await using bus = await connectNats({ servers, name: 'n1', onStatus, permissions })
    await bus.examine?.()
    const status = () => ({ leader: 'n1', term: 1, commitIndex: 1, appliedIndex: 1 }) as never
    const { code, body } = answer('GET', '/readyz', { phase: 'serving', coordinator: { status }, bus })
    return { log: log.join('\n'), ...(code === 503 && { '/readyz': body }) }
  },
  async participant(servers) {
    const events: string[] = []
    const onEvent = (event: ParticipantEvent): void => {
      if (event.kind === 'failed' && event.error instanceof Error) events.push(event.error.message)
    }
    const payments = definePayments()
    const failure = await failureOf(payments.serve({ servers, onEvent, settings: { drainMs: 10 } }))
    return { onEvent: events.join('\n'), ...(failure && { serve: failure }) }
  },
  async client(servers) {
    const warned = collectWarnings()
    const failure = await failureOf(connect({ servers, owner: names.client }))
    const warning = warned.messages.join('\n')
    warned.mockRestore()
    return { ...(failure && { connect: failure }), ...(warning && { warning }) }
  },
  tool: (servers, subject) => command(names.tool, servers, subject),
  operator: (servers, subject) => command(names.operator, servers, subject),
}

test.each(table.map((row, index) => [index, ...row] as const))(
  '%i: a %s without the permission to %s %s',
  async (row, kind, act, subject, ...channels) => {
    const reports = await begin[kind](loginOf(userWithout(row)), subject)
    // A subject that is used at once is reported when it is used.
    const named = inFull(subject).replaceAll('.', String.raw`\.`).replaceAll('*', String.raw`(\*|[\w-]+)`)
    const what = `${act === 'publish' ? 'publish on' : 'subscribe to'} ${named}`
    const holder = kind === 'operator' && !subject.startsWith('operate') ? '(a tool|an operator)' : `an? ${kind}`
    const expectedMessage = `NATS does not let the user ${userWithout(row)} ${what}, which ${holder} needs to do\\. \`verdict group permissions\` prints what each user needs\\.`
    expect(reports).toEqual(
      Object.fromEntries(channels.map((channel) => [channel, expect.stringMatching(expectedMessage)])),
    )
  },
)

test('a call without a NATS permission fails at once, with the same message', async () => {
  const user = userWithout(table.findIndex(([, , subject]) => subject === 'call.*.checkout'))
  using _warnings = collectWarnings()
  await using client = await connect({ servers: loginOf(user), owner: names.client })
  const called = client.transaction((tx) => tx.on<ReturnType<typeof definePayments>>('payments').count())
  await expect(called).rejects.toThrow(
    `: NATS does not let the user ${user} publish on verdict.v1.call.payments.checkout, which a client needs to do.`,
  )
  await expect(called).rejects.toThrow('[aborted (unreachable), ')
})

test('a replica names a missing permission in its log and in /readyz until it has it', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-permission-'))
  const home = join(folder.path, 'group')
  await verdict('group', 'init', '--name', 'main', '--replicas', 'n1', '--folder', home)
  const file = join(home, 'manifest.json')
  const made = parseManifest(readFileSync(file, 'utf8'))
  const all = usersFor(made)
  const control = `verdict.v1.ctl.${groupIdOf(made)}.*`
  await using strict = await startConfiguredNats(granting([without(all, 'main-n1', 'publish', control)]))
  const servers = `nats://main-n1:secret@127.0.0.1:${strict.port}`
  const running = replicaInGroup(home, 'n1', { VERDICT_NATS_URL: servers })
  try {
    await running.start()
    const expectedMessage = `NATS does not let the user main-n1 publish on ${control}, which a replica needs to do.`
    const errors = running.records.filter(({ level }) => Number(level) >= 40)
    expect(errors).toEqual([
      expect.objectContaining({ err: expect.objectContaining({ message: expect.stringContaining(expectedMessage) }) }),
    ])
    const ready = () => healthOf(running, '/readyz')
    expect(await ready()).toEqual({
      code: 503,
      body: expect.stringContaining(`failed permissions: ${expectedMessage}`),
    })
    await strict.reconfigure(granting(all))
    await vi.waitFor(async () => expect(await ready()).toEqual({ code: 200, body: 'ok\n' }), { interval: 100 })
  } finally {
    await running.kill()
  }
})
