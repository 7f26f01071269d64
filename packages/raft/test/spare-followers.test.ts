import { describe, expect, test } from 'vitest'
import { DrivenCore } from './driven-core.ts'

const settings = { spareBatchMs: 50 }

/** The followers that got an append in the last step, with the number of its entries. */
function appends({ sent }: DrivenCore): readonly string[] {
  return sent.flatMap((message) => (message.kind === 'append' ? [`${message.to}: ${message.entries.length}`] : []))
}

/** A leader that has just sent a batch, which `n2` has acknowledged first. */
function leader(voters = ['n1', 'n2', 'n3']): DrivenCore {
  const followers = voters.slice(1)
  const core = new DrivenCore({ voters, settings }).campaign(...followers).acknowledge(...followers)
  return core
    .tick(50)
    .propose('first')
    .acknowledge(...followers)
}

describe('a follower that no majority needs', () => {
  test('gets its entries together with the first one after half of the time', () => {
    const core = leader()
    expect(appends(core.propose('a'))).toEqual(['n2: 1'])
    expect(appends(core.acknowledge('n2').propose('b'))).toEqual(['n2: 1'])
    expect(appends(core.acknowledge('n2').tick(25))).toEqual([])
    expect(appends(core.propose('c'))).toEqual(['n2: 1', 'n3: 3'])
  })

  test('gets an entry at once if the group has been idle', () => {
    expect(appends(leader().tick(25).propose('a'))).toEqual(['n2: 1', 'n3: 1'])
  })

  test('takes over within the time if the other follower stalls', () => {
    const core = leader().propose('a').tick(25)
    expect(appends(core.tick(25))).toEqual(['n3: 1'])
    expect(core.acknowledge('n3').state.commitIndex).toBe(3)
    expect(appends(core.propose('b'))).toEqual(['n3: 1'])
  })

  test('takes over if it acknowledges a batch first', () => {
    const core = leader().tick(25).propose('a').acknowledge('n3').acknowledge('n2')
    expect(appends(core.propose('b'))).toEqual(['n3: 1'])
  })

  test('gets a long run of entries at once', () => {
    const commands = Array.from({ length: 70 }, (_, index) => String(index))
    expect(appends(leader().propose(...commands))).toEqual(['n2: 70', 'n3: 70'])
  })

  test('is one of two among five voters', () => {
    expect(appends(leader(['n1', 'n2', 'n3', 'n4', 'n5']).propose('a'))).toEqual(['n2: 1', 'n3: 1'])
  })

  test('does not exist among two voters, or without the setting', () => {
    expect(appends(leader(['n1', 'n2']).propose('a'))).toEqual(['n2: 1'])
    const plain = new DrivenCore({ voters: ['n1', 'n2', 'n3'] }).campaign('n2').acknowledge('n2', 'n3')
    expect(appends(plain.propose('a').acknowledge('n2', 'n3').propose('b'))).toEqual(['n2: 1', 'n3: 1'])
  })
})
