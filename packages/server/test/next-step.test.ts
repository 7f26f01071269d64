import { expect, test } from 'vitest'
import { type Card, mergeCounts } from '../src/server/core/card.ts'
import { type Facts, type Leadership, nextStep, type Problem, type Step } from '../src/server/core/next-step.ts'
import { describeProblem, describeVoting } from '../src/server/step-messages.ts'

const group = 'main_one'
const peers = ['a', 'b', 'c']

/** The ids of replicas that were added. The founder's id is its name. */
const a2 = 'a-2bbbbbb'
const b1 = 'b-2bbbbbb'
const b2 = 'b-3bbbbbb'
const b3 = 'b-4bbbbbb'
const c1 = 'c-2bbbbbb'
const c2 = 'c-3bbbbbb'

const voters = ['a', b1, c1]

function empty(name: string, more: Partial<Card> = {}): Card {
  return { name, process: name, peers, voters: [], learners: [], isRunning: false, counts: {}, ...more }
}

const wiped = (name: string): Card => empty(name, { group })

const stopped = (replica: string, more: Partial<Card> = {}): Card =>
  empty(replica.charAt(0), { group, replica, voters, restoreEpoch: 0, ...more })

const running = (replica: string, more: Partial<Card> = {}): Card => stopped(replica, { isRunning: true, ...more })

const led = (more: Partial<Leadership> = {}): Partial<Facts> => ({
  leadership: { group, voters, learners: [], silent: [], ...more },
})

function facts(me: Card, others: readonly Card[], more: Partial<Facts> = {}): Facts {
  const usual = { mayFound: true, hasListened: true, hasWaitedForPeers: true, hasManifest: true }
  return { me, others, ...usual, isOutdated: false, isLeaderless: false, isUnlisted: false, ...more }
}

const emptyPeers = [empty('b'), empty('c')]
const runningPeers = [running(b1), running(c1)]
const epoch = Date.UTC(2026, 5, 1) / 1_000
const restored = stopped(a2, { voters: [a2], restoreEpoch: epoch })
const learner = running(b2, { learners: [b2] })

const problems: readonly (readonly [string, Facts, Problem])[] = [
  [
    'all volumes are empty, and the secret is old',
    facts(empty('a'), emptyPeers, { mayFound: false }),
    { code: 'old-secret' },
  ],
  [
    'a service addresses an earlier group',
    facts(empty('a'), [empty('b'), empty('c', { wanted: group })]),
    { code: 'earlier-group', group },
  ],
  [
    'a founder hears of other peers',
    facts(empty('a'), [empty('b', { peers: ['a', 'b'] }), empty('c')]),
    { code: 'different-peers', peer: 'b' },
  ],
  [
    'a new server hears of other peers',
    facts(wiped('b'), [running('a', { peers: ['a'] })], led()),
    { code: 'different-peers', peer: 'a' },
  ],
  [
    'a peer belongs to another group',
    facts(stopped('a'), [running(b1), running(c1, { group: 'main_two' })]),
    { code: 'different-groups', groups: [group, 'main_two'] },
  ],
  [
    'it would found a group in memory',
    facts(empty('a'), emptyPeers, { hasManifest: false, unfitFileSystem: 'tmpfs' }),
    { code: 'unfit-volume', fileSystem: 'tmpfs' },
  ],
  [
    'it would join a group on a network file system',
    facts(wiped('a'), runningPeers, { ...led({ silent: ['a'] }), hasManifest: false, unfitFileSystem: 'NFS' }),
    { code: 'unfit-volume', fileSystem: 'NFS' },
  ],
  ['another server has its name', facts(empty('a'), [empty('a'), ...emptyPeers]), { code: 'same-name' }],
  [
    'no leader can give it a store',
    facts(wiped('a'), [wiped('b'), stopped(c1)], { isLeaderless: true }),
    { code: 'no-store' },
  ],
  ['its store has no manifest', facts(stopped('a'), runningPeers, { hasManifest: false }), { code: 'no-manifest' }],
  [
    'a participant has shown that its store is old',
    facts(stopped('a'), runningPeers, { isOutdated: true }),
    { code: 'outdated' },
  ],
  [
    'two of three volumes are empty',
    facts(running('a'), [wiped('b'), wiped('c')]),
    { code: 'lost-majority', lost: [b1, c1] },
  ],
  [
    'a volume is lost while another one is being replaced',
    facts(running('a'), [learner, wiped('c')]),
    { code: 'lost-majority', lost: [b1, c1] },
  ],
  [
    'its restored store meets an old one',
    facts(restored, [wiped('b'), stopped(c1)]),
    { code: 'restored-beside-old', peer: 'c', restored: 'own', epoch },
  ],
  [
    'its running store meets a running restored one',
    facts(running(b1), [{ ...restored, isRunning: true }], led()),
    { code: 'restored-beside-old', peer: 'a', restored: 'peer', epoch },
  ],
  [
    'its restored store meets one whose server does not report restores',
    facts(restored, [wiped('b'), stopped(c1, { restoreEpoch: undefined })]),
    { code: 'no-common-member', peer: 'c' },
  ],
  [
    'its store meets a restored one whose server does not report restores',
    facts(stopped(c1), [{ ...restored, restoreEpoch: undefined }, wiped('b')]),
    { code: 'no-common-member', peer: 'a' },
  ],
  [
    'the group was restored on two servers in the same second',
    facts(restored, [stopped(b2, { voters: [b2], restoreEpoch: epoch }), wiped('c')]),
    { code: 'no-common-member', peer: 'b' },
  ],
]

test.each(problems)('a server stops and asks the operator if %s', (_, given, problem) => {
  expect(nextStep(given)).toEqual({ kind: 'ask', problem })
  expect(describeProblem(problem, given.me, '/data')).toMatch(/docs\/operate\/runbooks\/[a-z-]+\.md/)
})

test.each([
  ['starts', stopped('a'), 'run'],
  ['keeps running', running('a'), 'idle'],
  ['joins again after its store was set aside', wiped('a'), 'join'],
])('an existing volume on a network file system %s', (_, me, kind) => {
  expect(nextStep(facts(me, runningPeers, { ...led({ silent: ['a'] }), unfitFileSystem: 'NFS' }))).toEqual({ kind })
})

test.each([0, epoch, undefined])(
  'a replaced server that was only cut off meets its successor, and neither reports a restore (record: %s)',
  (restoreEpoch) => {
    const members = { voters: ['a', b1, c2], restoreEpoch }
    const [old, successor] = [running(c1, { restoreEpoch }), running(c2, members)]
    const rest = [running('a', members), running(b1, members)]
    const step = { kind: 'ask', problem: { code: 'same-name' }, keepsRunning: true }
    expect(nextStep(facts(successor, [...rest, old], led({ voters: members.voters })))).toEqual(step)
    expect(nextStep(facts(old, [...rest, successor], led({ voters: members.voters })))).toEqual(step)
  },
)

test('a server asks the operator, and keeps running, if one volume is lost and a replaced one has come back', () => {
  const given = facts(running(c1, { voters: ['a', b2, c1] }), [wiped('a'), running(b1)])
  const problem = { code: 'different-voters', absent: ['a', b2] } as const
  const waiting = { kind: 'wait', awaited: { code: 'leader' } }
  expect(nextStep(given)).toEqual(waiting)
  expect(nextStep({ ...given, isLeaderless: true })).toEqual({ kind: 'ask', problem, keepsRunning: true })
  expect(nextStep({ ...given, isLeaderless: true, others: [running(b1)] })).toEqual(waiting)
  expect(describeProblem(problem, given.me, '/data')).toContain(`the voters a and ${b2} have other stores or none`)
})

test('the message about a restore says when it was made, and which store comes from it', () => {
  const problem = { code: 'restored-beside-old', peer: 'a', restored: 'peer', epoch } as const
  expect(describeProblem(problem, stopped(c1), '/data')).toContain(
    'The store of a comes from the restore at 2026-06-01T00:00:00.000Z. The store of this server does not',
  )
})

test('the command for a second restore does not use the folder that the first has left', () => {
  const [first, second] = [stopped('a'), restored].map((me) => describeProblem({ code: 'outdated' }, me, '/data'))
  expect(first).toContain('mv /data/a /data/a-old && verdict group restore a --from /data/a-old ')
  expect(second).toContain(`mv /data/a /data/${a2}-old && verdict group restore a --from /data/${a2}-old `)
})

test('a server of a shrinking group reports the voters that are left to remove', () => {
  const card = { ...empty('a'), group, replica: 'a', voters }
  expect(describeVoting(card)).toBe('Voting as a in main_one, which has 3 of 3 voters.')
  expect(describeVoting({ ...card, peers: ['a'] })).toMatch(
    /which has 3 voters, although --peers lists only 1\. .* `verdict group remove ID`/,
  )
})

const waits = (code: string): object => ({ kind: 'wait', awaited: { code } })

const steps: readonly (readonly [string, Facts, Step | object])[] = [
  ['the first name founds the group', facts(empty('a'), emptyPeers), { kind: 'found' }],
  ['no other name founds the group', facts(empty('b'), [empty('a'), empty('c')]), waits('founder')],
  ['a majority of empty volumes founds no group', facts(empty('a'), [empty('b')]), waits('all-peers')],
  ['the founder listens first', facts(empty('a'), emptyPeers, { hasListened: false }), waits('founder')],
  [
    'an empty volume remembers the group of a peer',
    facts(empty('a'), [empty('b'), wiped('c')]),
    { kind: 'remember', group },
  ],
  [
    'the founder waits until every peer knows the group',
    facts(stopped('a', { voters: ['a'] }), [wiped('b'), empty('c')]),
    waits('confirmation'),
  ],
  [
    'a store runs at once if all peers are heard',
    facts(stopped('a'), runningPeers, { hasWaitedForPeers: false }),
    { kind: 'run' },
  ],
  [
    'a store gives a slow peer time to show that it is a copy',
    facts(stopped('a'), [running(b1)], { hasWaitedForPeers: false }),
    waits('confirmation'),
  ],
  ['a store runs with a majority of stores', facts(stopped('a'), [running(b1)]), { kind: 'run' }],
  ['a store does not run alone', facts(stopped('a'), []), waits('confirmation')],
  [
    'a new store from before a restore does not confirm the restored one',
    facts(restored, [stopped(b2, { voters: [] })]),
    waits('confirmation'),
  ],
  [
    'a copy is set aside',
    facts(stopped('a', { counts: { a: 4 } }), [running(b1, { counts: { a: 5 } })]),
    { kind: 'set-aside', witness: 'b' },
  ],
  [
    'a copy does not wait for the original server to stop',
    facts(stopped('a', { counts: { a: 4 } }), [running('a', { counts: { a: 5 } })]),
    { kind: 'set-aside', witness: 'a' },
  ],
  ['a store that runs twice is set aside', facts(running('a'), [running('a')], led()), { kind: 'set-aside' }],
  [
    'a store that is no longer a member is set aside',
    facts(running(b2), [running('a', { learners: [b2] })], { ...led(), isUnlisted: true }),
    { kind: 'set-aside' },
  ],
  ['one answer of a leader does not set a store aside', facts(learner, [], led()), waits('leader')],
  [
    'the volume of another group does not stop a replica',
    facts(running('a'), [stopped(b1, { group: 'main_two', counts: { a: 9 } })], led()),
    { kind: 'ask', keepsRunning: true },
  ],
  [
    'a store that has missed the replacement of all members does not stop a group that was never restored',
    facts(running(b2, { voters: [a2, b2, c2] }), [running(c1)], led({ voters: [a2, b2, c2] })),
    { kind: 'idle' },
  ],
  [
    'an empty volume waits for a slow founder',
    facts(wiped('b'), [stopped('a', { voters: ['a'] }), wiped('c')], { isLeaderless: true }),
    waits('leader'),
  ],
  [
    'an empty volume waits for the next card of the founder',
    facts(wiped('b'), [empty('a'), wiped('c')], { isLeaderless: true }),
    waits('leader'),
  ],
  [
    'an empty volume waits for a slow election',
    facts(wiped('a'), runningPeers, { isLeaderless: true }),
    waits('leader'),
  ],
  ['a stopped restored store does not stop the old group', facts(running(b1), [restored], led()), { kind: 'idle' }],
  [
    'empty servers with the names of running ones do not stop a replica',
    facts(running('a'), [...runningPeers, wiped('b'), wiped('c')]),
    waits('leader'),
  ],
  [
    'an empty volume joins once its former replica is silent',
    facts(wiped('b'), [running('a')], led({ silent: [b1] })),
    { kind: 'join' },
  ],
  [
    'an empty volume does not replace a replica that answers',
    facts(wiped('b'), [running('a')], led()),
    waits('former-self'),
  ],
  [
    'the learner of an interrupted attempt is removed',
    facts(wiped('b'), [], led({ learners: [b2], silent: [b1, b2] })),
    { kind: 'remove', replica: b2 },
  ],
  [
    'a learner waits until all peers have joined',
    facts(learner, [running('a'), wiped('c')], led({ voters: ['a'], learners: [b2] })),
    waits('joining'),
  ],
  ['a learner does not remove a voter that answers', facts(learner, [], led({ learners: [b2] })), waits('former-self')],
  [
    'a learner replaces only silent members of its own name',
    facts(learner, [], led({ learners: [b3, b2], silent: [b1, b3, c1] })),
    { kind: 'promote', instead: [b1, b3] },
  ],
]

test.each(steps)('%s', (_, given, step) => {
  expect(nextStep(given)).toMatchObject(step)
})

test('a volume keeps the highest counts of its peers, and takes its own count only from its store', () => {
  const me = stopped('a', { counts: { a: 1, [b1]: 7, [c1]: 2 } })
  expect(mergeCounts(me, [running(b1, { counts: { a: 9, [b1]: 5, [c1]: 3 } })])).toEqual({ a: 1, [b1]: 7, [c1]: 3 })
})

test('the counts of another group are ignored, because its founder has the same id', () => {
  const foreign = running(c1, { group: 'main_two', counts: { a: 900 } })
  expect([mergeCounts(running(b1), [foreign]), mergeCounts(empty('b'), [foreign])]).toEqual([{}, {}])
})

test('a full list of counts keeps those of members that are down', () => {
  const former = Object.fromEntries(Array.from({ length: 300 }, (_, index) => [`former-${index}`, 1]))
  const counts = mergeCounts(running('a', { counts: { [b1]: 5, ...former } }), [])
  expect([counts[b1], Object.keys(counts).length]).toEqual([5, 256])
})
