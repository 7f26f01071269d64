/**
 * The independent audit: reads all stores directly and the ledgers of all clients, and reports whether they agree. It
 * shares no code with what it audits, so that a fault there cannot hide itself here.
 */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { type Books, type Receipt, readMysql, readPostgres, readStore } from './books.ts'
import { check } from './checker.ts'
import { entriesIn } from './ledger.ts'

const maxShown = 5 // problems of one kind: the first few are enough

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    ledgers: { type: 'string' },
    accounts: { type: 'string' },
    opening: { type: 'string' },
  },
})
const { ledgers = '.', accounts = '0', opening = '0' } = values
const [accountsEach, openingCents] = [Number(accounts), Number(opening)]
const entries = globSync(join(ledgers, '*.jsonl')).flatMap((file) => entriesIn(readFileSync(file, 'utf8')))
const requests = globSync(join(ledgers, '*.requests')).flatMap((file) =>
  [...readFileSync(file, 'utf8').matchAll(/^{.*}$/gm)].map(([line]) => JSON.parse(line) as Receipt),
)
const findings = check({ books: await Promise.all(positionals.map(read)), entries, requests, openingCents })
for (const { what, problems } of findings) {
  console.log(`  ${problems.length === 0 ? '✓' : '✗'} ${what}`)
  for (const problem of problems.slice(0, maxShown)) console.log(`      ${problem}`)
  if (problems.length > maxShown) console.log(`      … and ${problems.length - maxShown} more`)
}
const balanced = findings.every(({ problems }) => problems.length === 0)
console.log(balanced ? '  The books balance.' : '  THE BOOKS DO NOT BALANCE.')
process.exitCode = balanced ? 0 : 1

/** `name=postgres://…`, `name=mysql://…` or `name=folder`. */
function read(storeArgument: string): Promise<Books> {
  const [, bank = '', where = ''] = /^([^=]+)=(.*)$/.exec(storeArgument) ?? []
  if (where.startsWith('postgres:')) return readPostgres(bank, where)
  if (where.startsWith('mysql:')) return readMysql(bank, where)
  return readStore(bank, where, accountsEach, openingCents)
}
