import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { participantName, type StatusReport } from '@verdict/protocol'
import { expect, test } from 'vitest'
import { diagnose } from '../src/findings/diagnose.ts'
import { type Finding, urgentBranchMs, urgentCallMs } from '../src/findings/finding.ts'
import type { Observation } from '../src/findings/observation.ts'
import { FakeGroup } from './fake-group.ts'
import { collecting, id } from './samples.ts'
import { runningServices, situations } from './situations.ts'

/** A finding as an operator reads it. */
function textOf({ level, summary, data, blocked, recovery, action, command, warning }: Finding): string {
  const lines = [`${level}: ${summary}`, data, blocked, recovery, action, command && `$ ${command.text}`, warning]
  return lines.filter((line) => line !== undefined).join('\n')
}

const warning =
  'Do not commit or roll back prepared transactions manually, because their outcome may already be decided.'

const words: Readonly<Record<keyof typeof situations, string>> = {
  well: `well: All is well.
Safe. No service is connected.
Nothing has been blocked for longer than 30 s. 4 transactions in progress.
The coordinator is running. Any 1 of the 3 replicas may fail.
None.`,
  'no majority': `act: Transactions across several services cannot commit: 2 of 3 replicas do not answer.
Safe. Transactions that were reported as committed stay committed.
These transactions are blocked, and their rows stay locked. Transactions within a single service continue, unless it has a prepared branch and lacks the option duringOutage.
Once one of them answers, a leader is elected within a second and transactions continue.
Start n2 or n3.
$ systemctl start verdict-replica@n2
${warning} Do not create a new group either.`,
  'no leader': `act: Transactions across several services cannot commit: the replicas cannot elect a leader.
Safe. Transactions that were reported as committed stay committed.
These transactions are blocked, and their rows stay locked. Transactions within a single service continue, unless it has a prepared branch and lacks the option duringOutage.
Once a majority of the replicas can reach each other over NATS, they elect a leader within a second.
Run the readiness check on the machine of n1:
$ curl http://127.0.0.1:8081/readyz?verbose
${warning}`,
  'one replica down': `wait: n3 does not answer. The group works without it.
Safe.
None. If one more replica fails, transactions across several services cannot commit.
Once n3 is back, it catches up.
Start n3.
$ systemctl start verdict-replica@n3`,
  'NATS away': `act: No server is accessible, so the state of the group is unknown.
Unknown. While the servers are down, nothing is decided and nothing is lost.
If the servers are down, no transaction across services can commit, and prepared transactions keep their rows locked.
Services and this page reconnect within a second once a server accepts their connections.
Start the Verdict servers at tls://nats.example.com with \`verdict server\`, or your own NATS if you use one. No repair is needed afterwards. If they are running, fix the error shown above.
${warning}`,
  'a service down': `wait: The payments service does not answer. 3 transactions wait for it.
Safe. All are decided, and payments commits or rolls back when it is back.
The rows that they have changed in payments stay locked, unless you have recovered the service. Its other transactions abort while a commit is unfinished. The deferred calls of that commit wait.
The group resends the outcomes every 5 s. Once payments is back, the transactions finish within seconds.
Start payments or its database. If both are running, check the service's log for the cause, such as a missing NATS permission. If payments cannot start, free its rows by running \`verdict service recover payments --database URL\` with its token. This finding then remains until payments returns. If it never will, or if its database is permanently lost, record a manual repair for each transaction.
$ verdict txn show ${id(1)}
${warning}`,
  'a hazard': `act: The orders service has lost its part of a committed transaction.
The data in orders is wrong until you correct it. The other services commit, as decided.
None.
None. Clients that ask for the outcome of this transaction get an error, never success.
If orders is connected to the wrong database, correct its address, and the prepared branch will commit. Otherwise apply its changes manually. In either case, record what you did:
$ verdict txn resolve ${id(1)} --participant orders --by NAME --because TEXT`,
  'a full disk': `act: The payments service cannot finish 12 transactions: its disk is full.
Safe. The outcome is decided, and the changes wait in the database.
The rows that they have changed in payments stay locked. Its other transactions abort while a commit is unfinished.
The service retries every 2 seconds by default.
Free up space on the disk of its database. Nothing else is needed.
${warning}`,
  'another database': `act: The payments service does not start, because it is connected to a different database than before.
Safe, as long as the service does not run on that database.
Every transaction with payments is blocked, unless other instances of the service are running.
None. Verdict cannot tell which of the two databases is the right one.
Correct the address, or mount the missing volume. If you have already done so, this finding ends within 10 min. If the service has moved permanently, record the move:
$ verdict store moved payments --by NAME --because TEXT`,
  '200,000 in doubt': `act: The payments service does not answer. 200,000 transactions wait for it.
Safe. All are decided, and payments commits or rolls back when it is back.
The rows that they have changed in payments stay locked, unless you have recovered the service. Its other transactions abort while a commit is unfinished. Once 250,000 are waiting, new transactions with this service are refused.
The group resends the outcomes every 5 s. Once payments is back, it catches up, 512 at a time.
Start payments or its database. If both are running, check the service's log for the cause, such as a missing NATS permission. If payments cannot start, free its rows by running \`verdict service recover payments --database URL\` with its token. This finding then remains until payments returns. If it never will, or if its database is permanently lost, record a manual repair for each transaction.
$ verdict txn show ${id(0)}
${warning}`,
  'a failed call': `act: A deferred call from orders has failed permanently: mailer.send.
The databases are safe: its transaction stays committed. An attempt may have taken effect in an external system, for example by charging a card.
The work of this call is not done.
None. The call is not retried automatically.
Fix the cause, and check whether the call took effect in the external system. Then retry:
$ verdict call retry orders ${id(1)}.1`,
  'several at once': `act: The orders service has lost its part of a committed transaction.
The data in orders is wrong until you correct it. The other services commit, as decided.
None.
None. Clients that ask for the outcome of this transaction get an error, never success.
If orders is connected to the wrong database, correct its address, and the prepared branch will commit. Otherwise apply its changes manually. In either case, record what you did:
$ verdict txn resolve ${id(1)} --participant orders --by NAME --because TEXT`,
}

test.each(Object.entries(situations))(
  '%s: the finding describes the problem, the automatic recovery and the safe action',
  (name, observation) => {
    const [first] = diagnose(observation).filter(({ key }) => key !== 'stopped payments') // see services.test.ts
    expect(first && textOf(first)).toBe(words[name as keyof typeof situations])
  },
)

test('each finding that reports a problem links to a page of the manual that exists', () => {
  const isPage = (path = ''): boolean => path.endsWith('.md') && existsSync(join(import.meta.dirname, '../../..', path))
  const troubles = (['failing', 'quarantined', 'overdue', 'poisoned'] as const).map((kind) => {
    return { id: id(1), participant: participantName('payments'), kind, note: '', ageMs: 60_000 }
  })
  const all = [...Object.values<Observation>(situations), reporting(situations.well, { troubles, collecting })]
  const wrong = all.flatMap((observation) => diagnose(observation)).filter(({ level }) => level !== 'well')
  expect(wrong.map(({ key, manual }) => [key, isPage(manual)])).toEqual(wrong.map(({ key }) => [key, true]))
})

test('the most severe finding comes first', () => {
  expect(diagnose(situations['several at once']).map(({ key }) => key)).toEqual([
    'hazard effects-lost orders',
    'waiting payments',
    'silent n3',
  ])
})

test('a running service is reported as behind, and outcomes with a hazard do not count as waiting', () => {
  const awaited = [{ participant: participantName('orders'), count: 1, oldestMs: 660_000, heardMs: 500, nextTryMs: 0 }]
  const keysAfter = (observation: Observation): readonly string[] =>
    diagnose(reporting(observation, { awaited })).map(({ key, summary }) => `${key}: ${summary}`)
  expect(keysAfter(situations.well)).toEqual([
    'waiting orders: The orders service is behind. 1 transaction waits for it.',
  ])
  expect(keysAfter(situations['a hazard'])).toEqual([expect.stringMatching(/^hazard effects-lost orders: /)])
})

const payments = participantName('payments')
const awaitedFor = (oldestMs: number, heardMs = oldestMs): Partial<StatusReport> => ({
  awaited: [{ participant: payments, count: 1, oldestMs, heardMs, nextTryMs: 0 }],
})
const overdueFor = (ageMs: number): Partial<StatusReport> => ({
  troubles: [{ id: id(1), participant: payments, kind: 'overdue', note: '', ageMs }],
})

test.each<[string, (ageMs: number) => Partial<StatusReport>, RegExp]>([
  ['an outcome for a service that is down', awaitedFor, /^Start payments.*permanently lost/],
  ['an outcome for a running service', (ageMs) => awaitedFor(ageMs, 500), /is falling.*logs of payments/],
  ['a branch without an outcome', overdueFor, /^Run `verdict txn show /],
  ['a missing vote', (ageMs) => ({ collecting: [{ id: id(1), ageMs, waitingFor: [payments] }] }), /release its locks/],
])('%s needs action once it has held locks for five minutes', (_, reportAfter, action) => {
  const findingsAfter = (ageMs: number) => diagnose(reporting(situations.well, reportAfter(ageMs)))
  const [young] = findingsAfter(urgentBranchMs)
  expect(young.level).toBe('wait')
  expect(findingsAfter(urgentBranchMs + 1)).toMatchObject([
    { key: young.key, level: 'act', action: expect.stringMatching(action) },
  ])
})

test.each([
  ['db1', 'It is connected to db1.'],
  ['db2', 'It is connected to db1. The group has recorded db2.'],
])('a start on a left store, with %s recorded, names the stores and warns of missing commits', (known, text) => {
  const refusedStores = [{ participant: payments, known, found: 'db1', leftMark: 'mark1', ageMs: 0 }]
  expect(diagnose(reporting(situations.well, { refusedStores }))).toMatchObject([
    {
      quote: { text },
      action: expect.stringMatching(/ends within 10 min.*lacks whatever payments has committed.*copy back/),
      command: { text: 'verdict store back payments --to mark1 --by NAME --because TEXT' },
    },
  ])
})

test('a branch that has just become overdue does not hide an old outcome of the same service', () => {
  const keysAfter = (ageMs: number): readonly string[] =>
    diagnose(reporting(situations.well, { ...overdueFor(60_000), ...awaitedFor(ageMs) })).map(({ key }) => key)
  expect(keysAfter(urgentBranchMs)).toEqual(['overdue payments'])
  expect(keysAfter(urgentBranchMs + 1)).toEqual(['waiting payments', 'overdue payments'])
})

test.each([
  [60_000, 'wait'],
  [urgentBranchMs + 1, 'act'],
])('an outcome of %i ms has the level %s, although an older one of its service has a hazard', (ageMs, level) => {
  const { atMs, replicas } = situations['a hazard']
  const inDoubt = (replicas[0]?.report?.inDoubt ?? []).flatMap((old) => [
    old,
    { ...old, id: id(2), decidedAtMs: atMs - ageMs, hazards: [] },
  ])
  expect(diagnose(reporting(situations['a hazard'], { unsettled: 2, inDoubt }))[1]).toMatchObject({
    key: 'waiting orders',
    level,
  })
})

test.each([
  ['VerdictNotSettled', urgentBranchMs],
  ['VerdictInDoubt', urgentBranchMs],
  ['VerdictCallsWait', urgentCallMs],
])('the alert %s fires at the age at which its finding needs action', (alert, ageMs) => {
  const rules = readFileSync(join(import.meta.dirname, '../../../infra/deploy/prometheus/rules.yaml'), 'utf8')
  expect(new RegExp(`alert: ${alert}\\n +expr: .* > (\\d+)\\n`).exec(rules)?.[1]).toBe(String(ageMs / 1_000))
})

test('the finding suggests listing failed calls first if only their number is known', () => {
  const [finding] = diagnose({ ...situations.well, calls: [{ participant: 'orders', failed: 2, calls: [] }] })
  expect(finding).toMatchObject({ key: 'calls orders', command: { text: 'verdict call list orders' } })
})

/** The same group, whose replicas also report this. Services that it awaits are running. */
function reporting(observation: Observation, more: Partial<StatusReport>): Observation {
  const replicas = observation.replicas.map(({ report, ...each }) => ({
    ...each,
    ...(report && { report: { ...report, ...more } }),
  }))
  return { ...observation, replicas, ...(more.awaited && runningServices) }
}

test('the command for a stopped replica uses the supervisor of the other replicas', () => {
  const [finding] = diagnose(reporting(situations['one replica down'], { startedBy: 'kubernetes' }))
  expect(finding.command?.text).toBe('kubectl logs n3 --previous')
})

test('the advice for a stopped server names its unit, and no command for replicas', () => {
  const [finding] = diagnose(reporting(situations['one replica down'], { isServer: true }))
  expect(finding.command?.text).toBe('systemctl start verdict-server')
  expect(finding.command?.effect).toContain('start it with an empty volume')
  expect(finding.command?.effect).not.toContain('group add')
})

test.each([
  { farewell: undefined, summary: 'n3 does not answer', level: 'wait', action: 'Start n3.' },
  {
    farewell: 'full',
    summary: 'n3 has stopped: its store is full',
    level: 'act',
    action: /max-store-size.*Then start n3/,
  },
  { farewell: 'other', summary: 'n3 has stopped: an error occurred', level: 'act', action: /log/ },
  { farewell: 'damaged', summary: 'n3 has stopped: its store has lost data', level: 'act', action: /new replica/ },
])(
  'the finding for a replica that shut itself down depends on the reason: $farewell',
  ({ farewell, summary, level, action }) => {
    const silent = [{ replica: 'n3', silentMs: 360_000, ...(farewell !== undefined && { farewell }) }]
    const [finding] = diagnose(reporting(situations['one replica down'], { silent }))
    expect(finding).toMatchObject({ level, summary: `${summary}. The group works without it.` })
    expect(finding.action).toMatch(action)
    expect(finding.command?.text.startsWith('systemctl start')).toBe(farewell !== 'damaged')
  },
)

test('a permission that keeps the replicas from electing a leader is named', () => {
  const [finding] = diagnose(reporting(situations['no leader'], { lacking: 'n1 may not publish on verdict.v1.raft' }))
  expect(finding).toMatchObject({
    quote: { by: 'n1', text: 'n1 may not publish on verdict.v1.raft' },
    command: { text: expect.stringContaining('verdict group permissions ') },
  })
})

test('a missing permission is reported even if the replica works without it', () => {
  const [finding] = diagnose(reporting(situations.well, { lacking: 'n1 may not publish on verdict.v1.ctl' }))
  expect(finding).toMatchObject({ level: 'act', summary: 'n1 lacks a NATS permission.', quote: { by: 'n1' } })
})

test.each([
  { what: 'a replica that starts again', seen: { ...situations['one replica down'], silentMs: 2_000 }, key: 'well' },
  { what: 'an election', seen: { ...situations['no leader'], leaderlessMs: 500 }, key: 'electing', level: 'wait' },
  {
    what: 'a connection',
    seen: { ...situations['NATS away'], unreachable: { why: 'The connection is not made yet.', forMs: 500 } },
    key: 'connecting',
    level: 'wait',
  },
])('$what raises no alarm during the grace period', ({ seen: observation, key, level = 'well' }) => {
  const replicas = observation.replicas.map((each) => ('silentMs' in each ? { ...each, silentMs: 2_000 } : each))
  expect(diagnose({ ...observation, replicas })[0]).toMatchObject({ key, level })
})

test('`verdict status` names a permission that keeps the replicas from electing a leader', async () => {
  const reports = { n2: { voters: ['n1', 'n2', 'n3'], lacking: 'main-n2 may not publish\u001b[2J' } }
  const { code, out } = await new FakeGroup({ reports }).run('status')
  const [summary, quote] = out.split('\n')
  expect({ code, summary, quote }).toEqual({
    code: 4,
    summary: 'Transactions across several services cannot commit: the replicas cannot elect a leader.',
    quote: 'n2: main-n2 may not publish\\x1b[2J',
  })
})

test('`verdict status` prints the warning of a finding', async () => {
  const reports = { n2: { voters: ['n1', 'n2', 'n3'], lacking: 'main-n2 may not publish' } }
  const { out } = await new FakeGroup({ reports }).run('status')
  expect(out).toContain('\n  Do not commit or roll back prepared transactions manually')
})

test('`verdict status` prints the most severe finding first', async () => {
  const { code, out } = await new FakeGroup({ leader: 'n2', silent: ['n3'] }).run('status')
  expect({ code, out }).toEqual({
    code: 0,
    out: expect.stringMatching(
      /^n3 does not answer\. The group works without it\.\n {2}Start n3\. .*\n\ngroup main_\w+, led by n2\n/,
    ),
  })
})
