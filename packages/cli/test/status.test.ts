import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type GroupId, participantName } from '@verdict/protocol'
import { afterAll, describe, expect, test } from 'vitest'
import { FakeGroup, manifest, noServices } from './fake-group.ts'

describe('verdict status', () => {
  test('shows all replicas in one table, and marks those that do not answer', async () => {
    const { code, out, err } = await new FakeGroup({ leader: 'n2', silent: ['n3'] }).run('status')
    const [, , , title, , head, ...rows] = out.split('\n')
    expect(title).toMatch(/^group main_[a-z2-7]{13}, led by n2$/)
    expect(head?.split(/ {2,}/).slice(0, 3)).toEqual(['REPLICA', 'ROLE', 'TERM'])
    expect(rows[0]).toMatch(/^n1 +follower +3 +n2 +12 +11 +10 +4 +0 +0 +- +0 +0 +1 +0\.1\.0$/)
    expect(rows[1]).toMatch(/^n2 +leader /)
    expect(rows[2]).toMatch(/^n3 +no answer( +-){13}$/)
    expect({ code, err }).toEqual({ code: 0, err: '' })
  })

  test('waits for reports from after its start, and so shows a service that has just paused', async () => {
    const paused = {
      participant: participantName('orders'),
      reporting: 0,
      silent: 1,
      isConnected: true,
      isRetired: false,
    }
    const earlier = { ...noServices, survey: { ...noServices.survey, ageMs: 4_000 } }
    const fresh = { ...noServices, survey: { ...noServices.survey, known: 1, services: [paused] } }
    const { out } = await new FakeGroup({ leader: 'n1', services: (round) => (round < 5 ? earlier : fresh) }).run(
      'status',
    )
    expect(out).toMatch(/^The orders service is connected to NATS but does not answer\./)
  })

  test.each([
    [1, 1, '1 process holds or waits for 1 lock, leadership or registration'],
    [2, 3, '2 processes hold or wait for 3 locks, leaderships and registrations'],
  ])('counts %i sessions and %i claims in correct English', async (sessions, claims, line) => {
    const { out } = await new FakeGroup({ leader: 'n1', reports: { n1: { sessions, claims } } }).run('status')
    expect(out).toContain(`\n${line}\n`)
  })

  test('names a replica whose reply cannot be read, with the reason, and shows the other replicas', async () => {
    const reports = { n3: { term: -1 } }
    const { code, out } = await new FakeGroup({ leader: 'n2', reports }).run('status')
    expect(out).toMatch(/^n1 +follower .*\nn2 +leader .*\nn3 +unreadable( +-){13}$/m)
    expect(out).toMatch(/\n\nn3 answered, and the answer cannot be read: .*term/)
    expect(code).toBe(0)
  })

  test('names replicas without a message to the leader for long, though they may reply here', async () => {
    const reports = { n2: { silent: [{ replica: 'n1', silentMs: 61_000 }] } }
    const { out } = await new FakeGroup({ leader: 'n2', reports }).run('status')
    expect(out).toMatch(/\n\nn2 has not heard from n1 for 1 min\n$/)
    const { out: json } = await new FakeGroup({ leader: 'n2', reports }).run('status', '--json')
    expect(JSON.parse(json)).toMatchObject({
      replicas: [{ silent: [] }, { silent: reports.n2.silent }, { silent: [] }],
    })
  })

  test('names a broken link to the leader with its impact, and does not advise replacing the replica', async () => {
    const peers = [
      { name: 'n1', silentMs: 61_000 },
      { name: 'n3', silentMs: 100 },
    ]
    const server = { name: 'n2', runningMs: 600_000, peers }
    const reports = { n2: { silent: [{ replica: 'n1', silentMs: 61_000 }], server } }
    const { code, out, err } = await new FakeGroup({ leader: 'n2', reports }).run('status')
    expect(out).toMatch(/^The servers n1 and n2 cannot reach each other\. Commits are not affected\. If n3 fails too/)
    expect([code, err]).toEqual([0, ''])
  })

  test('does not advise `group add` for a server that does not answer, because it may only be cut off', async () => {
    const reports = { n2: { silent: [{ replica: 'n1', silentMs: 61_000 }], isServer: true } } as const
    const { out, err } = await new FakeGroup({ leader: 'n2', silent: ['n1'], reports }).run('status')
    expect(out).toContain('If n1 is running, check its disk and the network to its machine, including the MTU.')
    expect(out + err).not.toContain('group add')
  })

  test('reports a replica that has shut itself down', async () => {
    const reports = { n2: { silent: [{ replica: 'n1', silentMs: 61_000, farewell: 'full' }] } }
    const { out } = await new FakeGroup({ leader: 'n2', reports }).run('status')
    expect(out).toMatch(
      /\n\nn2 has not heard from n1 for 1 min: it shut itself down \(full\), and its log has the reason\n$/,
    )
  })

  test('distinguishes a lost replica from one that was added but never started, with advice for each', async () => {
    const added = 'n4-3bcdfgh'
    const silent = ['n1', added].map((replica) => ({ replica, silentMs: 61_000 }))
    const reports = { n2: { voters: ['n1', 'n2', 'n3'], learners: [added], silent } }
    const { out, err } = await new FakeGroup({ leader: 'n2', silent: ['n1'], reports }).run('status')
    expect(out).toMatch(/^n1 +no answer /m)
    expect(out).toMatch(/^n4-3bcdfgh +learner, no answer /m)
    expect(err).toMatch(
      /^\nCheck that n1 is running on its own store.*group add.*\nn4-3bcdfgh has no vote.*group remove ID`\.\n$/,
    )
  })

  test('shows the leader of the highest term: a former leader may not know its successor yet', async () => {
    const reports = { n1: { role: 'leader', leader: 'n1', term: 2 } } as const
    const { out } = await new FakeGroup({ leader: 'n2', reports }).run('status', '--json')
    expect(JSON.parse(out)).toMatchObject({ leader: 'n2', replicas: [{ role: 'leader' }, { role: 'leader' }, {}] })
  })

  test('without a leader, queries the replicas of the manifest, and exits with 4', async () => {
    await using folder = await mkdtempDisposable(join(tmpdir(), 'verdict-cli-'))
    const file = join(folder.path, 'manifest.json')
    writeFileSync(file, JSON.stringify(manifest))
    const { code, out, err } = await new FakeGroup({ silent: ['n1'] }).run('status', '--json', '--manifest', file)
    expect(JSON.parse(out)).toMatchObject({
      leader: null,
      replicas: [{ replica: 'n1', answered: false }, { role: 'follower' }, { role: 'follower' }],
    })
    expect(code).toBe(4)
    expect(err).toContain('No replica leads')
  })

  describe('with a manifest that lists none of the current members', () => {
    const joined = ['n4-3bcdfgh', 'n5-3bcdfgh', 'n6-3bcdfgh']
    const silent = ['n1', 'n2', 'n3']
    const reports = Object.fromEntries(joined.map((id) => [id, { voters: joined, learners: [] }]))
    const folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-cli-'))
    const file = join(folder.path, 'manifest.json')
    writeFileSync(file, JSON.stringify(manifest))
    afterAll(() => folder.remove())

    test('finds the members through their leader', async () => {
      const group = new FakeGroup({ leader: 'n5-3bcdfgh', joined, silent, reports, welcomed: joined })
      const { code, out, err } = await group.run('status', '--manifest', file)
      expect({ code, err }).toEqual({ code: 0, err: '' })
      expect(out).toMatch(
        /, led by n5-3bcdfgh\n[\s\S]*\nn4-3bcdfgh +follower .*\nn5-3bcdfgh +leader .*\nn6-3bcdfgh +foll/,
      )
      expect(out).not.toMatch(/^n1 /m)
    })

    test('without a leader, reports that the group may still exist, and queries the replicas of --replicas', async () => {
      const group = new FakeGroup({ joined, silent, reports, isEarly: true })
      const { code, err } = await group.run('status', '--manifest', file)
      expect({ code, err }).toEqual({ code: 4, err: expect.stringContaining('The group is not necessarily lost') })
      expect(err).toMatch(/`curl .*\/status` lists the current replicas.*--replicas/)
      expect(err).not.toContain('Nothing can be decided')
      const named = await group.run('status', '--manifest', file, '--json', '--replicas', 'N4-3bcdfgh')
      expect(JSON.parse(named.out).replicas).toMatchObject(joined.map((replica) => ({ replica, answered: true })))
      expect(named.err).toContain('No replica leads. Nothing can be decided')
    })

    test('accepts only valid replica ids', async () => {
      const { code, err } = await new FakeGroup().run('status', '--manifest', file, '--replicas', 'n1,*')
      expect({ code, err }).toEqual({ code: 2, err: expect.stringContaining('Expected replica ids') })
    })
  })

  test('without a leader and a manifest, queries all replicas that any follower names, and exits with 4', async () => {
    const reports = { n2: { voters: ['n1', 'n2', 'n3'], learners: ['n4-3bcdfgh'] } }
    const { code, out, err } = await new FakeGroup({ silent: ['n1'], reports }).run('status', '--json')
    expect(JSON.parse(out)).toMatchObject({
      leader: null,
      replicas: [
        { replica: 'n1', answered: false },
        { replica: 'n2', role: 'follower' },
        { replica: 'n3', role: 'follower' },
        { replica: 'n4-3bcdfgh', standing: 'learner', answered: false },
      ],
    })
    expect({ code, err }).toEqual({ code: 4, err: expect.stringContaining('No replica leads') })
  })

  test('takes the members from a leader, though a follower that has left the group replies first', async () => {
    const now = { voters: ['n1', 'n2'], learners: [] }
    const reports = { n1: now, n2: now, n3: { voters: ['n0', 'n3'] } }
    const { code, out } = await new FakeGroup({ leader: 'n2', removed: 'n3', reports, welcomed: ['n1', 'n2'] }).run(
      'status',
    )
    expect(code).toBe(0)
    expect(out).toMatch(/led by n2\n[\s\S]*\nn1 +follower/)
    expect(out).not.toMatch(/^(n0|n3)/m)
  })

  test('refuses to choose between two groups that have the same name and no leader', async () => {
    const { code, out, err } = await new FakeGroup({ namesakes: { n3: 'main_aaaaaaaaaaaaa' as GroupId } }).run('status')
    expect({ code, out }).toEqual({ code: 4, out: '' })
    expect(err).toMatch(/main_\w{13} and main_\w{13} have the same name and no leader.*--manifest/)
  })

  test('without a leader, a manifest or replicas of this release, explains how to find the replicas, and exits with 4', async () => {
    const { code, out, err } = await new FakeGroup({ isEarly: true }).run('status')
    expect({ code, out }).toEqual({ code: 4, out: '' })
    expect(err).toContain('verdict status --manifest FILE')
  })
})
