import { describe, test } from 'vitest'
import { noPgBouncer, pgBouncerProgram } from '../../../infra/servers/pgbouncer.ts'
import { describePostgres } from '../../../packages/testing/test/conformance/postgres-suite.ts'

const program = pgBouncerProgram()

describe('through PgBouncer in session mode', () => {
  if (program === undefined) test('the conformance suite passes', ({ skip }) => skip(noPgBouncer))
  else describePostgres(program)
})
