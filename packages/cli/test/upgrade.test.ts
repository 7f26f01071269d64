import { describe, expect, test } from 'vitest'
import { FakeGroup } from './fake-group.ts'

const next = { version: '0.2.0', newestFormat: 2 }
const rolled = { n1: next, n2: next, n3: next }

describe('verdict group upgrade', () => {
  test('raises the format to what every replica reads', async () => {
    const group = new FakeGroup({ leader: 'n1', reports: rolled, upgraded: 2 })
    const { code, out } = await group.run('group', 'upgrade')
    expect(out).toMatch(/^group main_[a-z2-7]{13} was upgraded from format 1 to format 2\n$/)
    expect(code).toBe(0)
  })

  test('changes nothing while a replica runs the previous release, names that replica, and exits with 5', async () => {
    const group = new FakeGroup({ leader: 'n1', reports: { n1: next, n2: next }, upgraded: 2 })
    const { code, out, err } = await group.run('group', 'upgrade')
    expect({ code, out }).toEqual({ code: 5, out: '' })
    expect(err).toContain('n3 (release 0.1.0, format 1) would stop')
    expect(group.requestCounts.get('upgrade')).toBeUndefined()
  })

  test('changes nothing while a replica is silent, because it may run the previous release', async () => {
    const group = new FakeGroup({ leader: 'n1', reports: rolled, silent: ['n3'], upgraded: 2 })
    const { code, err } = await group.run('group', 'upgrade')
    expect(code).toBe(5)
    expect(err).toContain('n3 did not answer')
    expect(group.requestCounts.get('upgrade')).toBeUndefined()
  })

  test('sends no upgrade request if the format is already the newest', async () => {
    const group = new FakeGroup({ leader: 'n1', upgraded: 1 })
    const { code, out } = await group.run('group', 'upgrade')
    expect(out).toContain('already has format 1')
    expect(code).toBe(0)
    expect(group.requestCounts.get('upgrade')).toBeUndefined()
  })

  test('without a reply, reports that the format may have been raised, and exits with 6', async () => {
    const { code, err } = await new FakeGroup({ leader: 'n1', reports: rolled }).run('group', 'upgrade')
    expect(code).toBe(6)
    expect(err).toContain('format may have been raised')
  })
})
