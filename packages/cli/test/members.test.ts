import { describe, expect, test } from 'vitest'
import { FakeGroup, type FakeGroupOptions } from './fake-group.ts'

const joined = 'n2-3bcdfgh'
const silent = [{ replica: 'n2', silentMs: 9_000 }]

/** A group whose leader knows one added replica, with the name of another one. */
function groupWith(options: Partial<FakeGroupOptions> = {}, report = {}): FakeGroup {
  const voters = ['n1', 'n2', 'n3']
  const reports = { n1: { voters, learners: [joined], ...report } }
  return new FakeGroup({ leader: 'n1', joined: [joined], reports, ...options })
}

describe('verdict group', () => {
  test('promote finds an added replica by its name and makes it a voter', async () => {
    const group = groupWith()
    const { code, out } = await group.run('group', 'promote', 'N2')
    expect(group.changes).toEqual([`promote ${joined}`])
    expect(out).toMatch(
      /^group main_[a-z2-7]{13} has the replicas n1, n2, n2-3bcdfgh, n3\nA group of 4 replicas tolerates the failure of 1 of them, the same as a group of 3\. /,
    )
    expect(code).toBe(0)
  })

  test('promote waits until the replica has the log, and reports the reason for waiting once', async () => {
    const notYet = { code: 'notCaughtUp', message: 'Not changed: try again later.', retryable: true }
    const group = groupWith({ refusals: [notYet, notYet, notYet] })
    const { code, err } = await group.run('group', 'promote', joined)
    expect(group.changes).toHaveLength(4)
    const waits = `Retrying for up to 600 s: ${joined} has not caught up with the log yet.\n`
    expect({ code, err }).toEqual({ code: 0, err: waits })
  })

  test('a group on Paxos refuses a change at once, and explains how to move to Raft', async () => {
    const fixed = { code: 'fixedMembers', message: 'The membership was not changed.', retryable: false }
    const group = groupWith({ refusals: [fixed, fixed] })
    const { code, out, err } = await group.run('group', 'remove', 'n2')
    expect({ code, out, changes: group.changes }).toEqual({ code: 5, out: '', changes: ['remove n2'] })
    expect(err).toMatch(
      / is on Paxos, so it cannot change its replicas .* `verdict group save`, .* `verdict group restore` .*\.\n$/,
    )
  })

  test('promote gives up after --wait, with the reason and code 5', async () => {
    const silent = { code: 'silent', message: 'The learner does not answer.', retryable: true }
    const group = groupWith({ refusals: Array.from({ length: 100 }, () => silent) })
    const { code, err } = await group.run('group', 'promote', joined, '--wait', '3')
    expect(code).toBe(5)
    expect(err).toContain(`verdict: ${joined} does not answer. Start it`)
    expect(group.changes.length).toBeLessThan(10)
  })

  test.each([
    ['one that answers goes last', {}, [`promote ${joined}`, 'remove n2']],
    ['one that is lost goes first', { silent }, ['remove n2', `promote ${joined}`]],
  ])('replace swaps two replicas: %s', async (_, report, changes) => {
    const group = groupWith({}, report)
    const { code, out } = await group.run('group', 'replace', 'n2', '--json')
    expect(group.changes).toEqual(changes)
    expect(JSON.parse(out)).toMatchObject({ voters: ['n1', joined, 'n3'], learners: [] })
    expect(code).toBe(0)
  })

  test('replace removes no replica before the new one has the log', async () => {
    const behind = { leader: 'n1', lastIndex: 10 }
    const reports = {
      n1: { voters: ['n1', 'n2', 'n3'], learners: [joined], silent, commitIndex: 9_000 },
      [joined]: behind,
    }
    for (const options of [{ reports }, { joined: [] }]) {
      const group = groupWith(options, { silent })
      const { code, err } = await group.run('group', 'replace', 'n2', '--wait', '5')
      expect({ code, changes: group.changes }).toEqual({ code: 5, changes: [] })
      expect(err).toMatch(
        /^Retrying for up to 5 s: n2-3bcdfgh (has not caught up with the log yet|does not answer\. Start it)/,
      )
    }
  })

  test('replace first removes a replica that does not reply, though a new leader has not noticed that yet', async () => {
    const group = groupWith({ silent: ['n2'] })
    await group.run('group', 'replace', 'n2')
    expect(group.changes).toEqual(['remove n2', `promote ${joined}`])
  })

  const younger = 'n2-4bcdfgh'
  test.each([
    ['the new one has its vote', 'n2', { voters: ['n1', 'n2', joined, 'n3'] }, [`promote ${joined}`, 'remove n2']],
    ['the old one has left', 'n2', { voters: ['n1', 'n3'], learners: [joined] }, [`promote ${joined}`]],
    ['the old one has left, which had joined too', joined, { voters: ['n1', 'n3', younger] }, [`promote ${younger}`]],
  ])('replace continues where it was interrupted: %s', async (_, old, report, changes) => {
    const group = groupWith({ joined: [joined, younger] }, { learners: [], ...report })
    expect(await group.run('group', 'replace', old)).toMatchObject({ code: 0 })
    expect(group.changes).toEqual(changes)
  })

  test('a repeated replace never removes the new replica', async () => {
    const done = { voters: ['n1', joined, 'n3'], learners: [] }
    const group = groupWith({}, done)
    expect(await group.run('group', 'replace', 'n2', '--with', joined)).toMatchObject({ code: 0 })
    expect(group.changes).toEqual([`promote ${joined}`])
    const { code, err } = await groupWith({}, done).run('group', 'replace', 'n2')
    expect({ code, err }).toEqual({ code: 2, err: expect.stringContaining(`If ${joined} is the new replica`) })
    // Another replica was added meanwhile.
    const other = groupWith({}, { ...done, learners: ['n5-3bcdfgh'] })
    expect((await other.run('group', 'replace', 'n2')).err).toContain(
      `its full id, because its name may have been reused: ${joined}.`,
    )
    expect(other.changes).toEqual([])
  })

  test('a repeated remove never removes the replica that has the name now', async () => {
    const group = groupWith({}, { voters: ['n1', joined, 'n3'], learners: [] })
    const { code, err } = await group.run('group', 'remove', 'n2')
    expect({ code, changes: group.changes }).toEqual({ code: 2, changes: [] })
    expect(err).toContain(joined)
    expect(await group.run('group', 'remove', joined)).toMatchObject({ code: 0 })
  })

  test.each([
    ['before it is added', { learners: [] }],
    ['after it has its vote', { voters: ['n1', 'n2', joined, 'n3'], learners: [] }],
  ])('replace refuses to replace a replica by itself, though the new one has its name: %s', async (_, report) => {
    const group = groupWith({}, report)
    const { code, err } = await group.run('group', 'replace', 'n2', '--with', 'n2')
    expect({ code, changes: group.changes }).toEqual({ code: 2, changes: [] })
    expect(err).toContain('n2 cannot replace itself')
  })

  test('replace names the missing command if no replica was added', async () => {
    const { code, err } = await groupWith({}, { learners: [] }).run('group', 'replace', 'n2')
    expect(code).toBe(2)
    expect(err).toContain('verdict group add n2 --folder DIR')
  })

  test('replace names the members if none has the typed name', async () => {
    const { code, err } = await groupWith({}, { learners: [] }).run('group', 'replace', 'n22')
    expect({ code, err }).toEqual({ code: 3, err: expect.stringContaining('n22 is not a replica of') })
  })

  test('replace requires --with if several replicas were added', async () => {
    const group = groupWith({}, { learners: [joined, 'n5-3bcdfgh'] })
    expect((await group.run('group', 'replace', 'n2')).err).toContain('Choose one with --with')
    expect(group.changes).toEqual([])
    await group.run('group', 'replace', 'n2', '--with', 'n5')
    expect(group.changes).toEqual(['promote n5-3bcdfgh', 'remove n2'])
  })

  test('remove and transfer name a replica by its id', async () => {
    const group = groupWith()
    await group.run('group', 'remove', 'n2')
    await group.run('group', 'transfer', 'n3')
    expect(group.changes).toEqual(['remove n2', 'lead n3'])
  })

  test('transfer finds a successor that answers', async () => {
    const group = groupWith({}, { silent })
    const { out } = await group.run('group', 'transfer')
    expect(group.changes).toEqual(['lead n3'])
    expect(out).toMatch(/^group main_\w+, led by n3, has the replicas/)
  })

  test.each(['promote', 'replace', 'remove', 'transfer'])('%s changes nothing for an unknown name', async (name) => {
    const group = groupWith()
    const { code, err } = await group.run('group', name, 'n9')
    expect({ code, changes: group.changes }).toEqual({ code: 3, changes: [] })
    expect(err).toContain('n9 is not a replica of')
  })

  test('exits with 6 without a reply, because the command may have run', async () => {
    const { code, err } = await groupWith({ ignoresOrders: true }).run('group', 'remove', 'n2')
    expect(code).toBe(6)
    expect(err).toContain('repeat the command, which is safe')
  })

  test('promote retries until its time limit, also while there is no reply', async () => {
    const group = groupWith({ ignoresOrders: true })
    const { code, err } = await group.run('group', 'promote', 'n2', '--wait', '10')
    expect(code).toBe(6)
    expect(err.match(/No leader/g)).toHaveLength(2) // reported while it waits, and at the end
  })

  test('add takes the name of a replica that is replaced, not its id', async () => {
    const { code, err } = await groupWith().run('group', 'add', joined, '--folder', '/nowhere')
    expect({ code, err }).toEqual({ code: 2, err: expect.stringContaining('pass only the name: n2.') })
  })

  test('reports that the command may have run if the reply cannot be read', async () => {
    const refused = { code: 'silent', message: 'It does not answer.', retryable: 'perhaps' as never }
    const refusals = Array.from({ length: 100 }, () => refused)
    const { code, err } = await groupWith({ refusals }).run('group', 'remove', 'n2')
    expect(code).toBe(6)
    expect(err).toMatch(/n1 answered, and the answer cannot be read.*The command may have taken effect/)
  })

  test('add refuses a name that is invalid for a folder or subject', async () => {
    const { code, err } = await groupWith().run('group', 'add', 'n.4', '--folder', '/nowhere')
    expect(code).toBe(2)
    expect(err).toContain('from a-z, 0-9 and "-"')
  })
})

test('verdict status lists replicas that joined later, and omits removed replicas', async () => {
  const report = { voters: ['n1', 'n3', joined], learners: [] }
  const group = groupWith({ silent: ['n2'], joined: [] }, report)
  const { out } = await group.run('status')
  expect(out).toMatch(/^n1 +leader .*\nn3 +follower .*\nn2-3bcdfgh +no answer/m)
  expect(out).not.toMatch(/^n2 {2,}/m) // no row of the table
})
