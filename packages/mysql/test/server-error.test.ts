import { expect, test } from 'vitest'
import { isTransient, reasonOf, troubleCodeOf } from '../src/connection/error-reason.ts'
import { isOutOfConnections } from '../src/connection/reserved-connections.ts'
import { errorNumber, type ServerError, withoutInput } from '../src/connection/server-error.ts'

function serverError(errno: number, message: string): ServerError {
  return Object.assign(new Error(message), { errno, sqlState: '23000' }) as unknown as ServerError
}

test.each([
  [1062, `Duplicate entry 'anna' for key 'b' for key 'card.owner'`, `Duplicate entry for key 'card.owner'`],
  [1064, `You have an error near 'secret' and 'more' at line 1`, 'You have an error near … at line 1'],
  [1366, `Incorrect integer value: 'anna' for column 'pieces' at row 1`, 'Incorrect integer value: … at row 1'],
  [1048, `Column 'owner' cannot be null`, `Column 'owner' cannot be null`],
  [9999, `Unknown: "anna" is 'anna'`, 'Unknown: …'],
])('the message of error %i is reported without values', (errno, message, expected) => {
  expect(withoutInput(serverError(errno, message))).toBe(expected)
})

test.each([
  [1040, 'Too many connections', true],
  [1203, `User shop already has more than 'max_user_connections' active connections`, true],
  [1226, `User 'shop' has exceeded the 'max_user_connections' resource (current value: 30)`, true],
  [1226, `User 'shop' has exceeded the 'max_connections_per_hour' resource (current value: 30)`, false],
  [1226, `User 'shop' has exceeded the 'max_questions' resource (current value: 30)`, false],
])('a branch waits for a connection after error %i (%s): %s', (errno, message, waits) => {
  const error = serverError(errno, message)
  expect([isOutOfConnections(error), isTransient(error)]).toEqual([waits, waits])
  expect(reasonOf(error)).toMatchObject({ code: waits ? 'overloaded' : 'resource-refused', retryable: waits })
  expect(troubleCodeOf(error)).toBe(waits ? 'unreachable' : undefined)
})

test('an error of the driver has no number of the server', () => {
  expect(errorNumber(Object.assign(new Error('lost'), { errno: -104, code: 'ECONNRESET' }))).toBeUndefined()
  expect(errorNumber(serverError(1205, 'Lock wait timeout exceeded'))).toBe(1205)
})
