// Gives the oracle invented results, because a correct product never shows whether the oracle would notice a fault.

import { describe, expect, test, vi } from 'vitest'
import { checkWithinLimit } from './campaign.ts'
import { checkProgram, checkResultOnly, type Finding, inexcusable } from './check.ts'
import { parse } from './notation.ts'
import type { Traits } from './programs.ts'
import { compareWithRelease } from './releases/comparison.ts'
import type { Runner } from './releases/runner.ts'
import type { BranchRun, RaceRun, Subject } from './subject.ts'

const traits: Traits = {
  isPostgres: true,
  hasHooks: true,
  joinsCallback: true,
  hasManualTransactions: true,
  hasClients: true,
  destroysClients: true,
  hasReadOnlyTransactions: true,
  hasCursors: true,
  showsCallbacks: true,
  seesReleases: true,
}
const abort = { code: 'transaction-aborted', reason: { code: 'not-serializable' } }

/** A subject whose pool reads another value than its branch, and whose unguarded race would not overdraw. */
function subjectOf(run: Partial<BranchRun & RaceRun>): Subject {
  const seen = { results: {}, effects: [], layerCalls: [], completed: [], ignoredErrors: [], endings: [] }
  const { endings, ...ofBranch } = { ...seen, outcome: 'committed' as const, error: undefined, ...run }
  return {
    traits,
    setup: parse('local, pool at read-committed: note').setup,
    runInBranch: async () => ofBranch,
    runOnPool: async () => ({ ...ofBranch, results: { 99: 'another value' } }),
    raceInBranches: async () => ({ ...ofBranch, endings }),
    raceOnPool: async () => [],
    close: async () => undefined,
  }
}

describe('a construct that allows a refusal', () => {
  const text =
    'local, pool at read-committed, two-phase: note add0 transaction(setLocal.statement(lookup pool(lookup)))'
  const check = async (run: Partial<BranchRun>): Promise<Finding> =>
    (await checkProgram(subjectOf(run), parse(text))).finding
  const whole = ['call 0', 'cell 0 = 3', 'note 1']

  test('does not excuse a value that was read', async () => {
    expect(await check({ effects: whole })).toBe('wrong result')
  })

  test.each([
    ['a lost row', ['call 0', 'cell 0 = 3']],
    ['a lost addition', ['call 0', 'note 1']],
    ['a lost call', ['cell 0 = 3', 'note 1']],
    ['a commit that left nothing', []],
    ['a repeated row', [...whole, 'note 1']],
    ['a repeated addition', ['call 0', 'cell 0 = 5', 'note 1']],
    ['a repeated call', ['call 0', ...whole]],
  ])('does not excuse %s', async (_, effects) => {
    expect(await check({ effects })).toBe('not atomic')
  })

  test.each(['aborted', 'refused'] as const)(
    'does not excuse a trace of a transaction that was %s',
    async (outcome) => {
      for (const effect of whole)
        expect(await check({ outcome, error: abort, effects: [effect] })).toBe('trace after an abort')
    },
  )

  test('does not excuse an unexpected error', async () => {
    for (const error of [new Error('no abort'), { ...abort, cause: new Error('', { cause: new TypeError('a bug') }) }])
      expect(await check({ outcome: 'refused', error })).toBe('unexpected error')
  })

  test('does not excuse the commit of a program that aborts', async () => {
    const subject = subjectOf({ effects: whole })
    expect(await checkProgram(subject, { ...parse(text), aborts: true })).toMatchObject({ finding: 'not atomic' })
  })
})

// The ids of the steps count from 1, in the order of the text.
test.each<[string, BranchRun['results'], string[]]>([
  ['transaction(note notify)', { 1: 'committed' }, ['note 2', 'notify 3']],
  ['transaction(note notify throw)', { 1: 'thrown', 2: null, 3: null }, []],
  ['transaction(note savepoint(book throw))', { 1: 'committed', 3: 'thrown', 4: null }, ['note 2']],
  ['transaction(pool(note) call throw)', { 1: 'thrown', 2: null, 3: null, 4: null }, ['call 4', 'note 3']],
  ['transaction(duplicate pool(note))', { 1: 'failed' }, []],
  ['client(invoice) audit', {}, ['audit 3', 'invoice 2', 'line 2 of invoice 7']],
  ['caught(note)', { 1: 'failed' }, []],
  ['late.afterVote(note)', { 1: null }, []],
  ['late.afterOutcome(note)', { 1: null, 2: null }, ['note 2']],
  ['alternate(manual(note) manual(note throw))', { 3: null, 5: null }, ['note 3']],
  ['declined', {}, []],
  ['add0 transaction(lock0)', { 2: 'committed' }, ['cell 0 = 77']],
  ['add0 transaction(lock0 throw)', { 2: 'thrown', 3: 2 }, ['cell 0 = 2']],
  ['transaction(guard.update guard.upsert guard.forUpdate)', { 1: 'committed' }, ['cell 0 = 3']],
])('%s with the results %j must leave exactly %j', async (code, results, effects) => {
  const program = parse(`local, pool at read-committed: ${code}`)
  const check = async (found: string[]): Promise<Finding> =>
    (await checkResultOnly(subjectOf({ results, effects: found }), program)).finding
  expect(await check(effects)).not.toBe('not atomic')
  for (const at of effects.keys()) expect(await check(effects.toSpliced(at, 1))).toBe('not atomic')
  for (const id of [1, 2, 3, 4, 5]) expect(await check([...effects, `note ${id}`])).toBe('not atomic')
})

test('a late query that fails is a wrong result', async () => {
  const program = parse('callback, pool at read-committed: late.afterVote(note)')
  const subject = subjectOf({ ignoredErrors: ['Error: The connection was closed'] })
  expect(await checkProgram(subject, program)).toMatchObject({ finding: 'wrong result' })
})

test.each<[string, Finding]>([
  ['callback, pool at read-committed: late.afterCode(transaction(pause note))', 'refused'],
  ['callback, pool at read-committed: late.afterCallback(transaction(pause))', 'refused'],
  ['callback, pool at read-committed: late.afterCode(transaction(note))', 'needless refusal'],
  ['callback, pool at read-committed: late.afterCallback(note) pause', 'needless refusal'],
  ['callback, pool at read-committed: late.afterVote(transaction(pause))', 'needless refusal'],
  ['operation, pool at read-committed: late.afterCode(transaction(pause))', 'needless refusal'],
])('an abort of "%s" counts as "%s"', async (text, finding) => {
  expect(await checkProgram(subjectOf({ outcome: 'refused', error: abort }), parse(text))).toMatchObject({ finding })
})

test('a dropped or repeated afterCommit callback is not atomic', async () => {
  const program = parse('local, pool at read-committed: call notify | manual(throw)')
  const check = async (effects: string[]): Promise<Finding> =>
    (await checkProgram(subjectOf({ results: { 3: 'thrown' }, effects }), program)).finding
  expect(await check(['call 1', 'notify 2'])).toBe('wrong result')
  for (const effects of [['call 1'], [], ['call 1', 'notify 2', 'notify 2']])
    expect(await check(effects)).toBe('not atomic')
})

describe('the check of a race', () => {
  const program = parse(
    'local, pool at serializable, branch at read-committed, two-phase: note client(defaults.serializable(own(withdraw.statement)))',
  )
  const won = { outcome: 'committed', error: undefined, results: {} } as const
  const lost = { outcome: 'refused', error: abort, results: {} } as const
  const check = async (endings: RaceRun['endings'], effects: string[]): Promise<Finding> =>
    (await checkProgram(subjectOf({ endings, effects }), program)).finding
  const ofFirst = ['ledger 0 = -30', 'note 1', 'call 0']
  const ofSecond = ['ledger 1 = -30', 'note 1', 'call 0']

  test('does not excuse an overdraft', async () => {
    expect(await check([won, won], [...ofFirst, ...ofSecond])).toBe('overdraft')
  })

  test.each(['note 1', 'call 0'])('excuses neither a missing nor a surplus "%s"', async (effect) => {
    expect(await check([won, won], [...ofFirst, ...ofSecond.filter((other) => other !== effect)])).toBe('not atomic')
    expect(await check([won, lost], [...ofFirst, effect])).toBe('not atomic')
    expect(await check([lost, lost], [effect])).toBe('trace after an abort')
  })

  test('excuses no debit of the loser, no lost debit and no unexpected error', async () => {
    expect(await check([won, lost], [...ofFirst, 'ledger 1 = -30'])).toBe('trace after an abort')
    expect(await check([won, lost], ['note 1', 'call 0'])).toBe('not atomic')
    expect(await check([won, { ...lost, error: new TypeError('a bug') }], ofFirst)).toBe('unexpected error')
  })
})

test('a check that never ends is a hang, and one that throws is an unexpected error', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  const hanging = checkWithinLimit(() => new Promise(() => undefined))
  vi.runAllTimers()
  vi.useRealTimers()
  expect((await hanging).checkResult.finding).toBe('hang')
  const throwing = await checkWithinLimit(() => Promise.reject(new TypeError('a bug')))
  expect(throwing.checkResult.finding).toBe('unexpected error')
})

describe('the comparison with the previous release', () => {
  /** Each finding is returned once, and the last one from then on. */
  function runnerOf(version: string, ...findings: Finding[]): Runner {
    const check: Runner['check'] = async ({ program }) => {
      const isControl = program.strands.flat().length === 1
      const finding = isControl ? 'equal' : findings.length > 1 ? findings.shift() : findings[0]
      return { finding: finding ?? 'equal', traits }
    }
    return { version, server: 'postgres', check } as Runner
  }

  function compare(before: Finding, ...now: Finding[]): ReturnType<typeof compareWithRelease> {
    const versions = { candidate: runnerOf('sources', ...now), release: runnerOf('previous', before) }
    const programs = ['local, pool at read-committed: note add0']
    return compareWithRelease({
      ...versions,
      library: 'pg',
      from: 1,
      seeds: 0,
      programs,
      examples: 0,
    })
  }

  test.each(inexcusable)('fails "%s", whatever the release did', async (now) => {
    for (const before of ['equal', 'refused', 'wrong result', now] as const)
      expect(await compare(before, now)).toEqual({ counts: { broken: 1 }, failures: [expect.stringContaining(now)] })
  })

  test.each(inexcusable)('fails "%s" that appears only when a refusal is repeated', async (now) => {
    expect((await compare('equal', 'refused', now, 'equal')).counts).toEqual({ broken: 1 })
  })

  test('passes a refusal if the release was no better', async () => {
    expect(await compare('wrong result', 'refused')).toEqual({ counts: { 'never right': 1 }, failures: [] })
  })

  test('fails a wrong value that is no known case, even if the release had it too', async () => {
    expect((await compare('wrong result', 'wrong result')).counts).toEqual({ broken: 1 })
  })
})
