// Random programs with streams. `SEED=7 STREAM_SEEDS=1` replays one program.
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { outside, startService } from 'verdict'
import { startInProcess } from 'verdict/testing'
import { afterAll, expect, test } from 'vitest'
import { AmbientStore } from '../../../packages/testing/test/ambient-store.ts'
import { violations } from './oracle.ts'
import { drawProgram, type Program } from './program.ts'
import { type Run, runProgram } from './run-program.ts'

const firstSeed = Number(process.env['SEED'] ?? 1)
const seeds = Array.from({ length: Number(process.env['STREAM_SEEDS'] ?? 300) }, (_, at) => firstSeed + at)

const running = new AsyncDisposableStack()
afterAll(() => running.disposeAsync())
running.use(await startInProcess({ participants: {} }))
const store = new AmbientStore()
const verdict = running.use(await startService({ name: 'imports', database: store.resource }))
const plainProcess = fork(new URL('without-verdict.ts', import.meta.url), { execArgv: [] })
running.defer(() => void plainProcess.kill())

async function runWithVerdict(program: Program): Promise<Run> {
  const written = new Set<string>()
  const keyOf = (row: string): string => `${program.seed} ${row}`
  const imports = await runProgram(program, {
    transaction: (callback) => verdict.transaction(callback, { budgetMs: 60_000, wait: 'applied' }),
    outside,
    insert(row) {
      written.add(row)
      return store.add(keyOf(row))
    },
  })
  const alone = store.alone.splice(0)
  const copiesOf = (key: string): number => store.value(key) + alone.filter((one) => one === key).length
  return { imports, stored: [...written].flatMap((row) => Array<string>(copiesOf(keyOf(row))).fill(row)) }
}

async function runWithoutVerdict(program: Program): Promise<Run> {
  plainProcess.send(program)
  return (await once(plainProcess, 'message'))[0]
}

test.for(seeds)('a transaction is atomic, and other rows are stored as without Verdict: seed %i', async (seed) => {
  const program = drawProgram(seed)
  const [run, plain] = await Promise.all([runWithVerdict(program), runWithoutVerdict(program)])
  const planned = program.imports.map(({ ending }) => (ending.startsWith('commits') ? 'committed' : 'aborted'))
  expect(plain.imports.map(({ outcome }) => outcome)).toEqual(planned)
  const found = violations(run, plain)
  expect(found, `${found[0]}, in ${JSON.stringify(program)}`).toEqual([])
})
