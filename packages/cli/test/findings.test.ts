import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { participantName, type StatusReport } from '@verdict/protocol'
import { expect, test } from 'vitest'
import type { Finding } from '../src/findings/finding.ts'
import { judge } from '../src/findings/judge.ts'
import type { Observation } from '../src/findings/observation.ts'
import { FakeGroup } from './fake-group.ts'
import { collecting, id } from './samples.ts'
import { situations } from './situations.ts'

/** A finding as an operator reads it. */
function textOf({ level, sentence, data, blocked, itself, you, command, never }: Finding): string {
  const lines = [`${level}: ${sentence}`, data, blocked, itself, you, command && `$ ${command.text}`, never]
  return lines.filter((line) => line !== undefined).join('\n')
}

const never = 'Do not end prepared transactions by hand: each may be committed already.'

const words: Readonly<Record<keyof typeof situations, string>> = {
  well: `well: All is well.
Safe.
Nothing for longer than 30 s. 4 transactions on the way.
n1 leads. Any 1 of the 3 replicas may fail.
Nothing.`,
  'no majority': `act: Transactions over several services cannot commit: 2 of 3 replicas do not answer.
Safe. What was reported as committed stays committed.
These transactions, and the rows that they have locked. Transactions of one service alone go on.
Once one of them answers, a leader is elected within a second and everything goes on.
Start n2 or n3.
$ systemctl start verdict-replica@n2
${never} Do not make a new group either.`,
  'no leader': `act: Transactions over several services cannot commit: the replicas elect no leader.
Safe. What was reported as committed stays committed.
These transactions, and the rows that they have locked. Transactions of one service alone go on.
Once most replicas reach each other over NATS, one of them leads within a second.
See what n1 lacks, on its machine:
$ curl http://127.0.0.1:8081/readyz?verbose
${never}`,
  'one replica down': `wait: n3 does not answer. The group works without it.
Safe.
Nothing. If one more replica fails, transactions over several services cannot commit.
Once n3 is back, it copies what it has missed.
Start n3.
$ systemctl start verdict-replica@n3`,
  'NATS away': `act: There is no access to NATS. From here, nothing is known of the group.
Not known from here. Without NATS nothing is decided, and nothing is lost.
Nothing, if services still reach NATS. Otherwise their transactions, and the rows that these have locked.
Replicas, services and this page connect again within a second once NATS answers and admits them.
If no server runs at tls://nats.example.com, start it: nothing has to be repaired afterwards. Otherwise correct what is said above.
${never}`,
  'a service down': `wait: The payments service does not answer. 3 transactions wait for it.
Safe. All are decided, and payments commits or rolls back when it is back.
Rows that they have changed in payments. Other services go on.
The group repeats the outcomes every 5 s. Once payments is back, they end within seconds.
Start payments, or its database. If both run, its log says why, as a missing permission of NATS.
${never}`,
  'a hazard': `act: The orders service has lost its part of a committed transaction.
Wrong in orders, until you correct it. The other services commit, as was decided.
Nothing.
Nothing. Clients that ask for this transaction get an error, never success.
If orders runs on a wrong database, correct its address: what is prepared there still commits. Otherwise do its part by hand. In either case record what you did:
$ verdict txn resolve ${id(1)} --participant orders --by NAME --because TEXT`,
  'a full disk': `act: The payments service cannot finish 12 transactions: its disk is full.
Safe. The outcome is decided, and waits in the database.
Rows that they have changed in payments. Other transactions go on.
It is tried again once a minute.
Make room on the disk of its database. Nothing else is needed.`,
  'another database': `act: The payments service does not start: it found another database than before.
Safe, as long as it does not run there.
Every transaction with payments, unless other instances of it run.
Nothing. One of two addresses is wrong, and only you know which.
Correct the address, or mount the missing volume. If it has moved for good, record that:
$ verdict store moved payments --by NAME --because TEXT`,
  '200,000 in doubt': `wait: The payments service does not answer. 200,000 transactions wait for it.
Safe. All are decided, and payments commits or rolls back when it is back.
Rows that they have changed in payments. From 250,000 on, new transactions with it are refused.
The group repeats the outcomes every 5 s. Once payments is back, it catches up, 512 at a time.
Start payments, or its database. If both run, its log says why, as a missing permission of NATS.
${never}`,
  'a failed call': `act: A call from orders has failed for good: mailer.send.
Safe in the databases: its transaction stays committed. A try may have had its effect elsewhere, as a card that is charged.
Nothing.
Nothing more: it is not tried again.
Correct the cause, and look elsewhere whether the call had its effect. Then try again:
$ verdict call retry orders ${id(1)}.1`,
  'several at once': `act: The orders service has lost its part of a committed transaction.
Wrong in orders, until you correct it. The other services commit, as was decided.
Nothing.
Nothing. Clients that ask for this transaction get an error, never success.
If orders runs on a wrong database, correct its address: what is prepared there still commits. Otherwise do its part by hand. In either case record what you did:
$ verdict txn resolve ${id(1)} --participant orders --by NAME --because TEXT`,
}

test.each(Object.entries(situations))('%s: says what is wrong, what becomes of it, and what is safe', (name, seen) => {
  expect(textOf(judge(seen)[0])).toBe(words[name as keyof typeof situations])
})

test('each finding that reports a problem links to a page of the manual that exists', () => {
  const isPage = (path = ''): boolean => path.endsWith('.md') && existsSync(join(import.meta.dirname, '../../..', path))
  const troubles = (['failing', 'quarantined', 'overdue', 'poisoned'] as const).map((kind) => {
    return { id: id(1), participant: participantName('payments'), kind, note: '', ageMs: 60_000 }
  })
  const all = [...Object.values<Observation>(situations), reporting(situations.well, { troubles, collecting })]
  const wrong = all.flatMap((seen) => judge(seen)).filter(({ level }) => level !== 'well')
  expect(wrong.map(({ key, manual }) => [key, isPage(manual)])).toEqual(wrong.map(({ key }) => [key, true]))
})

test('the worst comes first, and the rest after it', () => {
  expect(judge(situations['several at once']).map(({ key }) => key)).toEqual([
    'hazard effects-lost orders',
    'waiting payments',
    'silent n3',
  ])
})

test('a service that runs is behind, and one whose outcomes all met a hazard is not waited for', () => {
  const awaited = [{ participant: participantName('orders'), count: 1, oldestMs: 660_000, heardMs: 500, nextTryMs: 0 }]
  const keysAfter = (seen: Observation): readonly string[] =>
    judge(reporting(seen, { awaited })).map(({ key, sentence }) => `${key}: ${sentence}`)
  expect(keysAfter(situations.well)).toEqual([
    'waiting orders: The orders service is behind. 1 transaction waits for it.',
  ])
  expect(keysAfter(situations['a hazard'])).toEqual([expect.stringMatching(/^hazard effects-lost orders: /)])
})

test('failed calls of which only the number is known are listed before they are tried again', () => {
  const [finding] = judge({ ...situations.well, calls: [{ participant: 'orders', failed: 2, calls: [] }] })
  expect(finding).toMatchObject({ key: 'calls orders', command: { text: 'verdict call list orders' } })
})

/** The same group, whose replicas also report this. */
function reporting(seen: Observation, more: Partial<StatusReport>): Observation {
  const replicas = seen.replicas.map(({ report, ...each }) => ({
    ...each,
    ...(report && { report: { ...report, ...more } }),
  }))
  return { ...seen, replicas }
}

test('a stopped replica is started by what has started the others', () => {
  const [finding] = judge(reporting(situations['one replica down'], { startedBy: 'kubernetes' }))
  expect(finding.command?.text).toBe('kubectl logs n3 --previous')
})

test.each([
  { farewell: undefined, sentence: 'n3 does not answer', level: 'wait', you: 'Start n3.' },
  {
    farewell: 'full',
    sentence: 'n3 has stopped: its store is full',
    level: 'act',
    you: /max-store-size.*Then start n3/,
  },
  { farewell: 'other', sentence: 'n3 has stopped: it met an error', level: 'act', you: /log/ },
  { farewell: 'damaged', sentence: 'n3 has stopped: its store has lost data', level: 'act', you: /another replica/ },
])('a replica that has stopped by itself is judged by its reason: $farewell', ({ farewell, sentence, level, you }) => {
  const silent = [{ replica: 'n3', silentMs: 360_000, ...(farewell !== undefined && { farewell }) }]
  const [finding] = judge(reporting(situations['one replica down'], { silent }))
  expect(finding).toMatchObject({ level, sentence: `${sentence}. The group works without it.` })
  expect(finding.you).toMatch(you)
  expect(finding.command?.text.startsWith('systemctl start')).toBe(farewell !== 'damaged')
})

test('a permission that keeps the replicas from electing a leader is named', () => {
  const [finding] = judge(reporting(situations['no leader'], { lacking: 'n1 may not publish on verdict.v1.raft' }))
  expect(finding).toMatchObject({
    said: { by: 'n1', text: 'n1 may not publish on verdict.v1.raft' },
    command: { text: expect.stringContaining('verdict group permissions ') },
  })
})

test('a replica that works without one of its permissions is named, too', () => {
  const [finding] = judge(reporting(situations.well, { lacking: 'n1 may not publish on verdict.v1.ctl' }))
  expect(finding).toMatchObject({ level: 'act', sentence: 'n1 lacks a permission of NATS.', said: { by: 'n1' } })
})

test.each([
  { what: 'a replica that starts again', seen: { ...situations['one replica down'], silentMs: 2_000 }, key: 'well' },
  { what: 'an election', seen: { ...situations['no leader'], leaderlessMs: 500 }, key: 'electing', level: 'wait' },
  {
    what: 'a connection',
    seen: { ...situations['NATS away'], unseen: { why: 'The connection is not made yet.', forMs: 500 } },
    key: 'connecting',
    level: 'wait',
  },
])('$what alarms nobody in its first moments', ({ seen, key, level = 'well' }) => {
  const replicas = seen.replicas.map((each) => ('silentMs' in each ? { ...each, silentMs: 2_000 } : each))
  expect(judge({ ...seen, replicas })[0]).toMatchObject({ key, level })
})

test('`verdict status` names a permission that keeps the replicas from electing a leader', async () => {
  const reports = { n2: { voters: ['n1', 'n2', 'n3'], lacking: 'main-n2 may not publish\u001b[2J' } }
  const { code, out } = await new FakeGroup({ reports }).run('status')
  const [sentence, said] = out.split('\n')
  expect({ code, sentence, said }).toEqual({
    code: 4,
    sentence: 'Transactions over several services cannot commit: the replicas elect no leader.',
    said: 'n2: main-n2 may not publish\\x1b[2J',
  })
})

test('`verdict status` says the same first', async () => {
  const { code, out } = await new FakeGroup({ leader: 'n2', silent: ['n3'] }).run('status')
  expect({ code, out }).toEqual({
    code: 0,
    out: expect.stringMatching(/^n3 does not answer\. The group works without it\.\n\ngroup main_\w+, led by n2\n/),
  })
})
