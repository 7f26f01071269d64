// What the commands say of the failures that a group survives, and of its backups.
import type { StatusReport } from '@verdict/protocol'
import type { BackupReport } from '@verdict/protocol/internal'
import { describe, expect, test } from 'vitest'
import { FakeGroup } from './fake-group.ts'

interface Servers {
  readonly voters?: readonly string[]
  readonly peers?: readonly string[]
  readonly dead?: readonly string[]
  /** The servers that report neither links nor backups. */
  readonly old?: readonly string[]
  readonly backups?: Readonly<Record<string, Omit<BackupReport, 'everyMs'>>>
}

const three = ['n1', 'n2', 'n3']

function groupOf({ voters = three, peers = three, dead = [], old = [], backups = {} }: Servers): FakeGroup {
  const reportOf = (name: string): Partial<StatusReport> => {
    const others = peers.filter((peer) => peer !== name)
    const server = {
      name,
      runningMs: 600_000,
      peers: others.map((peer) => ({ name: peer, silentMs: dead.includes(peer) ? 60_000 : 100 })),
      ...(backups[name] && { backups: { everyMs: 3_600_000, ...backups[name] } }),
    }
    return { voters, learners: [], isServer: true, ...(!old.includes(name) && { server }) }
  }
  return new FakeGroup({
    leader: 'n1',
    welcomed: voters,
    joined: voters.filter((name) => !three.includes(name)),
    silent: dead,
    reports: Object.fromEntries(voters.map((name) => [name, reportOf(name)])),
  })
}

describe('the failures that a group survives', () => {
  const five = [...three, 'n4', 'n5']
  const replaced = { voters: [...three, 'n4'], peers: ['n1', 'n2', 'n4'], dead: ['n3'] }
  const fewer = 'no further failure of a replica, but is planned to survive 1.'

  test.each<[string, Servers, string]>([
    ['three servers', {}, '1 more failure of a replica.'],
    ['five servers', { voters: five, peers: five }, '2 more failures of a replica.'],
    ['one server', { voters: ['n1'], peers: ['n1'] }, 'no further failure of a replica.'],
    ['a dead server', { dead: ['n3'] }, `${fewer} Bring n3 back.`],
    [
      'a replacement under a new name',
      replaced,
      `${fewer} If n3 is gone permanently, run \`verdict group remove n3\`.`,
    ],
    [
      'such a replacement among servers without a report',
      { ...replaced, old: replaced.peers },
      `${fewer} Bring n3 back. Remove a replica that has been replaced with \`verdict group remove ID\`.`,
    ],
    [
      'servers that have not joined',
      { voters: ['n1'] },
      `${fewer} Start n2 and n3. If a running server gets no vote, its log and its /readyz say what it waits for.`,
    ],
  ])('are shown for %s', async (_, servers, text) => {
    const { code, out } = await groupOf(servers).run('status')
    expect(out).toContain(`\nThe group survives ${text}\n`)
    expect(code).toBe(0)
  })

  test('the finding about a replaced server advises removing it instead of starting it', async () => {
    const { out } = await groupOf(replaced).run('status', '--json')
    expect(JSON.parse(out)).toMatchObject({
      tolerance: { failures: 0, planned: 1 },
      findings: [
        { key: 'silent n3', level: 'wait', cure: expect.stringMatching(/remove it: `verdict group remove n3`$/) },
      ],
    })
  })

  test('a server without a vote is a finding, although all voters work', async () => {
    const { out } = await groupOf({ voters: ['n1', 'n2'] }).run('status')
    expect(out).toMatch(/^n3 is in --peers, but has no vote in the group\./)
  })

  test('are not shown without a leader', async () => {
    expect((await new FakeGroup().run('status')).out).not.toContain('survives')
  })
})

describe('scheduled backups', () => {
  const good = { ageMs: 720_000 }
  const failed = { failure: 'EROFS: read-only file system' }
  const overdue = { ageMs: 10_800_000, isOverdue: true } as const

  test.each<[string, Servers, readonly string[], readonly number[]]>([
    ['no server makes any', {}, [], [0, 0]],
    ['the first is being made', { backups: { n1: {} } }, [], [0, 0]],
    [
      'a follower makes them, beside servers without a report',
      { backups: { n2: good }, old: ['n1', 'n3'] },
      [],
      [0, 0],
    ],
    ['one server fails, and another does not', { backups: { n1: good, n2: failed } }, ['wait backups n2'], [0, 1]],
    ['one fails, and another has none yet', { backups: { n1: {}, n2: failed } }, ['act backups n2'], [1, 1]],
    [
      'one fails, and the others have no report',
      { backups: { n2: failed }, old: ['n1', 'n3'] },
      ['act backups n2'],
      [1, 1],
    ],
    ['all fail or are overdue', { backups: { n1: overdue, n2: failed } }, ['act backups n1', 'act backups n2'], [1, 1]],
  ])('have the right findings and exit codes if %s', async (_, servers, expected, codes) => {
    const group = groupOf(servers)
    const status = await group.run('status', '--json')
    const { findings } = JSON.parse(status.out) as { findings: readonly { level: string; key: string }[] }
    expect([status.code, findings.map(({ level, key }) => `${level} ${key}`)]).toEqual([0, expected])
    expect([(await group.run('doctor')).code, (await group.run('doctor', '--strict')).code]).toEqual(codes)
  })

  test.each(['status', 'doctor'])('verdict %s shows the age for each server', async (command) => {
    const voters = [...three, 'n4', 'n5']
    const group = groupOf({ voters, peers: voters, backups: { n1: good, n2: failed, n3: overdue }, old: ['n5'] })
    const { out } = await group.run(command)
    expect(out).toMatch(/The backups of the server n2 fail\. It has no good backup\.\sn2: "?EROFS/)
    expect(out).toContain('The backup of the server n3 is overdue. Its last good backup is 3 h old.')
    expect(out.match(/(?<=^(Backups|- backups) of ).*/gm)).toEqual([
      'n1: last good backup 12 min ago',
      'n2: failed, no good backup yet',
      'n3: overdue, last good backup 3 h ago',
      'n4: none, because --backups is not set',
      'n5: unknown, because the server is still starting',
    ])
    expect(JSON.parse((await group.run(command, '--json')).out).backups[0]).toEqual({
      server: 'n1',
      state: 'ok',
      ...good,
    })
  })
})
