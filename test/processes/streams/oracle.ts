import type { Run } from './run-program.ts'

function count(rows: readonly string[], row: string): number {
  return rows.filter((one) => one === row).length
}

/** The rows of a transaction commit together or not at all, and it commits if its callback returns without Verdict. */
function checkTransactions({ imports, stored }: Run, plain: Run): string[] {
  return imports.flatMap(({ outcome, rows }, at) => {
    const expected = plain.imports[at]?.outcome
    if (outcome !== expected) return [`import ${at} should have ${expected}, but its outcome is: ${outcome}`]
    const wrong = rows.filter((row) => count(stored, row) !== (outcome === 'committed' ? 1 : 0))
    return wrong.map((row) => `"${row}" is stored ${count(stored, row)} times, but its transaction ${outcome}`)
  })
}

/** Every other row is stored as in the same program without Verdict. */
function checkOtherRows({ imports, stored }: Run, plain: Run): string[] {
  const ofTransactions = new Set(imports.flatMap(({ rows }) => rows))
  return [...new Set([...stored, ...plain.stored])]
    .filter((row) => !ofTransactions.has(row) && count(stored, row) !== count(plain.stored, row))
    .map((row) => `"${row}" is stored ${count(stored, row)} times, but ${count(plain.stored, row)} without Verdict`)
}

/** Compares the runs of one program with and without Verdict, and describes each violation of the two rules. */
export function violations(run: Run, plain: Run): string[] {
  return [...checkTransactions(run, plain), ...checkOtherRows(run, plain)]
}
