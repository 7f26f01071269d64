// Scanners of SQL run in the service's event loop, on texts that may contain megabytes of a user's data. SEED draws
// other texts, and TEXTS sets their number.
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { isRepeatable } from '../../packages/mysql/src/branch/lock-retries.ts'
import * as mysql from '../../packages/mysql/src/branch/statement.ts'
import { statementStep as mysqlStep } from '../../packages/mysql/src/retries/statement-step.ts'
import { faultInRead } from '../../packages/mysql/src/snapshots/locking-reads.ts'
import { modesAfter } from '../../packages/postgres/src/branch/constraint-modes.ts'
import * as settings from '../../packages/postgres/src/branch/setting-changes.ts'
import { splitSettings } from '../../packages/postgres/src/branch/several-statements.ts'
import * as postgres from '../../packages/postgres/src/branch/statement.ts'
import { statementStep as postgresStep } from '../../packages/postgres/src/retries/statement-step.ts'

type Scanners = Readonly<Record<string, (text: string) => unknown>>

/** The functions of a module that take a text, so that a new one is tested too. */
function functionsOf(module: object, others: readonly string[] = []): Scanners {
  const entries = Object.entries(module).filter(([name, value]) => value instanceof Function && !others.includes(name))
  return Object.fromEntries(entries)
}

const patternLiteral = /(?<=[(=,:!&|?[>]\s*|return )\/(?![/*])((?:\\.|\[(?:\\.|[^\]\\\n])*\]|[^/\\[\n])+)\/([a-z]*)/g

/** Every regular expression in the folders of a package that see statements. */
function patternsOf(name: string): Scanners {
  const cwd = join(import.meta.dirname, '..', '..', 'packages', name, 'src')
  const exclude = ['branch/lock-holders.ts'] // reads the server's reports
  const lines = globSync('{branch,clients,retries,serializable,snapshots}/*.ts', { cwd, exclude })
    .flatMap((file) => readFileSync(join(cwd, file), 'utf8').split(/(?<!=)\n/))
    .filter((line) => !/^\s*(?:\/?\*|\/\/)|String\.raw|firstFrame/.test(line))
  const patterns = lines.flatMap((line) =>
    Array.from(line.matchAll(patternLiteral), ([, source = '', flags]) => new RegExp(source, flags)),
  )
  return Object.fromEntries(patterns.map((one) => [String(one), (text: string) => text.replace(one, '')]))
}

const callOf = (sql: string) => ({ method: 'query', options: { sql }, values: undefined }) as const

const ofStatements = [
  'mayChangeSession',
  'touchesRows',
  'usesView',
  'isSelfContained',
  'asLockingRead',
  'filledText',
  'effectOf',
]

const mysqlFunctions: Scanners = {
  ...functionsOf(mysql, ofStatements),
  statementStep: (text) => mysqlStep(callOf(text)),
  faultInRead: (text) => faultInRead(text, new Map([['a', 'locks']])),
  'the functions of a classified statement'(text) {
    const statement = { text, isRead: true, mayLock: false, mayCallRoutine: false }
    const { mayChangeSession, touchesRows, usesView, isSelfContained, asLockingRead } = mysql
    const facts = [mayChangeSession, touchesRows, usesView, isSelfContained].map((read) => read(statement))
    return [
      facts,
      mysql.effectOf({ ...statement, isRead: false }),
      asLockingRead(text, statement),
      isRepeatable(statement, callOf(text)),
    ]
  },
}

const postgresFunctions: Scanners = {
  ...functionsOf(postgres),
  ...functionsOf(settings, ['endWithTransaction']),
  statementStep: (text) => postgresStep(text, []),
  splitSettings: (text) => splitSettings(text, true),
  modesAfter: (text) => modesAfter(text, new Map()),
}

/** A text in which one part repeats. Each repetition has its own number in the place of `§`. */
type Shape = readonly [start: string, repeated: string, end: string]

function textOf([start, repeated, end]: Shape, length: number): string {
  const count = Math.ceil(length / repeated.length)
  const parts = repeated.includes('§')
    ? Array.from({ length: count / 2 }, (_, n) => repeated.replaceAll('§', String(n)))
    : [repeated.repeat(count)]
  return [start, ...parts, end].join('')
}

const fragments = [
  ...' \n\r;,.()[=@#$\\\'"`*/-0aé'.split(''),
  ...String.raw`/*|*/|/*!|/**/|-- |\'|''|e'|$$|$a§$|$1|::|a(|0x|'a'|"a"| a |set_config(|from|for|share|set`.split('|'),
  ...`select|select 1|select a from t|insert into|update|with|begin|rollback|reset all|reset|set|set local|set session|set transaction|set constraints|read only|deferrable|isolation|table|on commit drop|copy|do|for|lock in share|last_insert_id|replace`
    .split('|')
    .map((words) => `${words} `),
]

const part = (minLength: number) =>
  fc.array(fc.constantFrom(...fragments), { minLength, maxLength: 3 }).map((parts) => parts.join(''))

/** Each of these has taken quadratic or exponential time. */
const found: readonly Shape[] = [
  ['insert into t values (0x', '07', ')'],
  ['select 1', ' ', 'x'],
  ['begin', ' ;', 'x'],
  ['rollback', ' ', 'x'],
  ['reset all', ' ', 'x'],
  ["select '", "\\'", ''],
  ["select e'", "\\'e\\'", ''],
  ["select 'a', ", '/* ', ''],
  ['select ', ' $a§$', ''],
  ['select a for', '/*!*/', 'x'],
  ['select ', 'for/*', '*/'],
  ['select ', 'for#', '\n'],
  ['set a', '=', ''],
  ['select ', 'set_config(', ''],
  ['select ', 'from.', "',"],
  ['begin', ' deferrable', ''],
  ['set constraints ', ' ', 'x'],
  ['create table ', 'a', '; on commit drop'],
  ['create ', 'table a ', '; on commit drop'],
]

const lengths = [4_000, 16_000, 64_000, 256_000]

/** A linear scan of the longest text takes less than a twentieth of this. */
const maxCpuMs = 800

/**
 * Scans ever longer texts for as long as the time stays above a parabola that ends at `maxCpuMs`. A busy machine can
 * only cause further scans, because the verdict rests on the CPU time of this thread.
 */
function isLinear(scan: (text: string) => unknown, textWith: (length: number) => string): boolean {
  for (const length of lengths) {
    const text = textWith(length)
    const before = length === lengths[0] ? undefined : process.threadCpuUsage()
    const startMs = performance.now()
    scan(text)
    if (performance.now() - startMs < maxCpuMs * (length / Math.max(...lengths)) ** 2) return true
    const { user = 0, system = 0 } = before ? process.threadCpuUsage(before) : {}
    if ((user + system) / 1_000 > maxCpuMs) return false
  }
  return true
}

test.for([
  ['MySQL', { ...mysqlFunctions, ...patternsOf('mysql') }, 50],
  ['PostgreSQL', { ...postgresFunctions, ...patternsOf('postgres') }, 80],
  ['both databases', patternsOf('sql'), 10],
] as const)('each scanner for %s takes linear time', { timeout: 600_000 }, async ([, scanners, fewest]) => {
  expect(Object.keys(scanners).length).toBeGreaterThan(fewest)
  const property = fc.property(fc.tuple(part(0), part(1), part(0)), (shape: Shape) => {
    const texts = new Map<number, string>()
    const textWith = (length: number): string => {
      if (!texts.has(length)) texts.set(length, textOf(shape, length))
      return texts.get(length) ?? ''
    }
    expect(Object.entries(scanners).find(([, scan]) => !isLinear(scan, textWith))?.[0]).toBeUndefined()
  })
  const examples = found.map((shape): [[string, string, string]] => [[...shape]])
  await fc.assert(property, { examples, numRuns: Number(process.env['TEXTS'] ?? 200), endOnFailure: true })
})

test('a string with millions of escapes does not overflow the stack', () => {
  const value = '\\"'.repeat(10_000_000)
  expect(mysql.withoutLiterals(`select '${value}', 1`)).toBe("select '', 1")
  expect(mysql.withoutComments(`select "${value}" # a`)).toHaveLength(value.length + 'select ""  '.length)
  expect(settings.bareText(`select e'${value}', 1`)).toBe("select '', 1")
})
