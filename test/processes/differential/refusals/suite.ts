import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { collectWarnings } from '../../../../infra/test-runner/warnings.ts'
import { isAvailable, type Server, type ServerName, startServer } from '../database.ts'
import { librariesOf } from '../libraries.ts'
import { allSteps, type Call, generate, mayAbort, type Step } from './programs.ts'
import { type RefusalServices, startServices } from './services.ts'

const aborted = { outcome: 'aborted', results: [], effects: [] }

let ids = 0
const sql = (text: string): Step => ({ kind: 'sql', id: ++ids, text })
const step = (kind: 'note' | 'book' | 'duplicate' | 'read'): Step => ({ kind, id: ++ids })

function accepted(to: Call['to'], ...steps: readonly Step[]): Call {
  return { kind: 'call', id: ++ids, to, steps, isHttp: true, isAllowed: true, refuses: false }
}

const refused = (...steps: readonly Step[]): Call => ({ ...accepted('wallet', ...steps), refuses: true })

/** Defines the tests of `allowRefusal` on a server. Its driver also runs fixed programs. */
export function describeRefusals(name: ServerName, libraries: readonly string[], seeds: number): void {
  describe.skipIf(!isAvailable(name))(`allowRefusal on ${name}`, () => {
    let server: Server
    beforeAll(async () => {
      server = await startServer(name)
    })
    afterAll(() => server.stop())

    const all = Object.entries(librariesOf(name))
    describe.each(all.filter(([library]) => libraries.includes(library)))('with %s', (library, open) => {
      const running = new AsyncDisposableStack()
      let services: RefusalServices
      beforeAll(async () => {
        running.use(collectWarnings('VERDICT_REFUSAL_ABORTS'))
        services = await startServices(running, server, open)
      })
      afterAll(() => running.disposeAsync())

      test('generated programs have the result of savepoints on one database', async () => {
        let survived = 0
        for (let seed = 1; seed <= seeds; seed += 1) {
          const program = generate(`${library} ${seed}`)
          const expected = await services.onOneDatabase(program)
          const { cause, ...found } = await services.acrossServices(program)
          const isExcused = found.outcome === 'aborted' && mayAbort(program, name === 'postgres')
          expect(found, `seed ${seed}: ${JSON.stringify(program)} ${cause}`).toEqual(isExcused ? aborted : expected)
          const hasRefusal = allSteps(program.calls).some((one) => one.kind === 'call' && one.refuses)
          if (hasRefusal && found.outcome === 'committed') survived += 1
        }
        expect(survived).toBeGreaterThan(seeds / 4)
      })

      if (library === all[0]?.[0]) defineFixedTests(() => services, name === 'postgres')
    })
  })
}

function defineFixedTests(services: () => RefusalServices, isPostgres: boolean): void {
  const run = (call: Call, isSerializable = false) =>
    services().acrossServices({ calls: [call, accepted('wallet', step('note'))], isSerializable })

  test('a refusal aborts after a delegated call that has written through a function', async () => {
    expect(await run(refused(accepted('bank', step('book'))))).toMatchObject(aborted)
    expect(await run(refused(accepted('bank', step('read'))))).toMatchObject({ outcome: 'committed' })
  })

  test('a refusal is survived after a duplicate key', async () => {
    expect(await run(refused(step('duplicate')))).toMatchObject({ outcome: 'committed' })
  })

  if (!isPostgres) return

  test.each([
    ['a duplicate key', step('duplicate')],
    ['an ignored duplicate', sql('insert into cell values (2, 0) on conflict do nothing')],
    ['a function, which may have caught a duplicate key', step('book')],
    ['a block of code', sql('do $$ begin insert into cell values (2, 0); exception when others then end $$')],
  ])('a serializable refusal aborts after %s', async (_, first) => {
    expect(await run(refused(first), true)).toMatchObject(aborted)
  })

  test('the next call does not get the setting of a refused one', async () => {
    const setting = sql("set app.step = '7'")
    const copy = accepted('wallet', sql("insert into note select 7 where current_setting('app.step', true) = '7'"))
    const level: Step = { kind: 'commit', id: ++ids, steps: [sql('set transaction isolation level repeatable read')] }
    for (const [first, outcome] of [
      [refused(setting), 'committed'],
      [refused(setting, level), 'aborted'],
    ] as const)
      expect(await services().acrossServices({ calls: [first, copy], isSerializable: false })).toMatchObject({
        outcome,
        effects: [],
      })
  })
}
