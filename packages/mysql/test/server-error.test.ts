import { expect, test } from 'vitest'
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

test('an error of the driver has no number of the server', () => {
  expect(errorNumber(Object.assign(new Error('lost'), { errno: -104, code: 'ECONNRESET' }))).toBeUndefined()
  expect(errorNumber(serverError(1205, 'Lock wait timeout exceeded'))).toBe(1205)
})
