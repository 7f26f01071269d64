import { expect, test } from 'vitest'
import { emptyVariableOfMachine } from '../src/server/machine-token.ts'

test.for([
  [{ VERDICT_SECRET: '', VERDICT_PEERS: 'a=127.0.0.1:5222' }, 'VERDICT_SECRET'],
  [{ VERDICT_SECRET: 'secret', VERDICT_PEERS: '""' }, 'VERDICT_PEERS'],
  [{ VERDICT_SECRET: '', VERDICT_PEERS: 'a=127.0.0.1:5222', VERDICT_NATS_URL: 'nats://127.0.0.1' }, undefined],
  [{ VERDICT_SECRET: 'secret' }, undefined],
] as const)('of the variables %j, a command names %s as empty', ([environment, name]) => {
  expect(emptyVariableOfMachine(environment)).toBe(name)
})
