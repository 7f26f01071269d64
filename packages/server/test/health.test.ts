import type { StatusReport } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { answer, type ProcessState } from '../src/replica/health.ts'

/** A replica that serves, with what matters to its health. */
function serving(report: Partial<StatusReport>, lacking?: string, trouble?: string): ProcessState {
  const status = (): StatusReport => ({ term: 3, commitIndex: 20_000, appliedIndex: 20_000, ...report }) as StatusReport
  return { phase: 'serving', coordinator: { status }, bus: { lacking: () => lacking, trouble: () => trouble } }
}

const following = serving({ leader: 'n2' })
const leaderless = serving({})
const lagging = serving({ leader: 'n2', appliedIndex: 9999 })
const catchingUp = serving({ leader: 'n2', commitIndex: 100, appliedIndex: 100, catchingUpTo: 1500 })
const mute = serving({ leader: 'n2' }, 'NATS does not let it speak.')
const voters = ['n1', 'n2']
const joining = serving({ leader: 'n2', replica: 'n3', voters, learners: ['n3'] })
const removed = serving({ leader: 'n2', replica: 'n3', voters, learners: [] })
const empty = serving({ leader: 'n2', replica: 'n3', voters: [], learners: [] })
const replaced = serving({ replica: 'n1', voters })
const starting: ProcessState = { phase: 'starting' }
const stopping: ProcessState = { phase: 'stopping' }

describe('/livez', () => {
  test.each([
    ['starts', starting],
    ['follows', following],
    ['knows no leader', leaderless],
    ['lags', lagging],
    ['stops', stopping],
  ])('succeeds for a replica that %s, because a restart would not help', (_, subject) => {
    expect(answer('GET', '/livez', subject)).toMatchObject({ code: 200, body: 'ok\n' })
  })
})

describe('/readyz', () => {
  const peers = [
    { name: 'b', silentMs: 42_500 },
    { name: 'c', silentMs: 400 },
  ]
  const server = { name: 'a', runningMs: 60_000, peers }

  test('lists the peers that a server does not hear, and still succeeds', () => {
    expect(answer('GET', '/readyz?verbose', serving({ leader: 'c', server }))).toMatchObject({
      code: 200,
      body: expect.stringMatching(/\nok peers: no message from b for 42 s\n$/),
    })
  })

  test.each([
    [{ ageMs: 720_000 }, 'ok backups: last good backup 12 min ago'],
    [{ ageMs: 10_800_000, isOverdue: true }, 'warning backups: overdue, last good backup 3 h ago'],
    [{ failure: 'EROFS:\nread-only' }, 'warning backups: failed, no good backup yet: EROFS: read-only'],
  ] as const)('lists the backups %j of a server, and stays ready', (backups, line) => {
    const state = serving({ leader: 'c', server: { ...server, backups: { everyMs: 3_600_000, ...backups } } })
    expect(answer('GET', '/readyz?verbose', state)).toMatchObject({
      code: 200,
      body: expect.stringContaining(`\n${line}\n`),
    })
    expect(answer('GET', '/readyz', state)).toMatchObject({ code: 200, body: 'ok\n' })
  })

  test.each([
    ['store', (writingMs: number) => ({ writingMs })],
    ['volume', (writingMs: number) => ({ server: { ...server, writingMs } })],
  ])('fails once a write to the %s has taken 5 s', (_, reportOf) => {
    const after = (ms: number) => answer('GET', '/readyz', serving({ leader: 'c', ...reportOf(ms) }))
    expect(after(4_999).code).toBe(200)
    expect(after(5_000)).toMatchObject({
      code: 503,
      body: expect.stringContaining('failed disk: a write has not finished for 5 s'),
    })
  })

  test('does not advise a permanent stop to a server that is cut from its leader', () => {
    const { code, body } = answer('GET', '/readyz', serving({ replica: 'n1', voters, server }))
    expect(code).toBe(503)
    expect(body).toContain('the links to them are broken')
    expect(body).not.toContain('permanently')
  })

  test('succeeds for a replica that knows its leader and has applied the committed entries', () => {
    expect(answer('GET', '/readyz', following)).toMatchObject({ code: 200, body: 'ok\n' })
  })

  test.each([
    ['starts', starting, 'failed process: starting'],
    ['cannot start', { phase: 'starting', why: 'No NATS.' } as const, 'failed process: starting: No NATS.'],
    ['knows no leader', leaderless, 'failed leader: none known in term 3'],
    ['lags', lagging, 'failed applied: 9999 of 20000'],
    [
      'has applied all that it knows of, and lacks what its leader has committed',
      catchingUp,
      'failed applied: 100 of 1500',
    ],
    [
      'has no vote yet, and stands for no other that is stopped',
      joining,
      expect.stringMatching(/^failed member: has no vote yet/),
    ],
    ['was removed', removed, expect.stringMatching(/^failed member: not a member/)],
    [
      'has just joined, and has no log yet',
      empty,
      expect.stringMatching(/^failed member: has not received any data from its group yet/),
    ],
    [
      'may have been replaced',
      replaced,
      expect.stringMatching(/^failed leader: none .*this replica has been replaced/),
    ],
    ['may not speak', mute, 'failed permissions: NATS does not let it speak.'],
    ['stops', stopping, 'failed process: stopping'],
  ])('fails with the reason for a replica that %s', (_, subject, reason) => {
    const { code, body } = answer('GET', '/readyz', subject)
    expect(code).toBe(503)
    expect(body.split('\n')).toContainEqual(reason)
  })

  test('lists its checks with ?verbose', () => {
    expect(answer('GET', '/readyz?verbose', following).body).toBe(
      'ok process: serving\nok leader: n2 in term 3\nok applied: 20000 of 20000\nok permissions: complete\n',
    )
  })
})

test('/status returns the status of the replica once it has started', () => {
  expect(JSON.parse(answer('GET', '/status', following).body)).toMatchObject({ leader: 'n2', term: 3 })
  expect(answer('GET', '/status', starting).code).toBe(503)
})

test.each([
  ['GET', '/', 404],
  ['GET', '//', 404],
  ['GET', '', 404],
  ['GET', '/livez/../status', 404],
  ['POST', '/readyz', 405],
  [undefined, '/livez', 405],
])('%s %j is answered with %d', (method, url, code) => {
  expect(answer(method, url, following).code).toBe(code)
})

test('a replica that NATS rejects reports that error instead of a missing majority', () => {
  const why = 'NATS at tls://nats refuses the password of main-n1.'
  const { code, body } = answer('GET', '/readyz', serving({ leader: undefined } as never, undefined, why))
  expect(code).toBe(503)
  expect(body).toContain(why)
  expect(body).not.toContain('majority')
})
