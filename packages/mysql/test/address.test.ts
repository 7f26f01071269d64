import { expect, test } from 'vitest'
import { unreached } from '../src/connection/address.ts'

test('a login that needs the public key of the server is explained, and not blamed on the address', () => {
  const error = Object.assign(new Error('The key is missing.'), { code: 'PUBLIC_KEY_RETRIEVAL_NOT_ALLOWED' })
  const { message } = unreached(error, 'db:3306')
  expect(message).toContain('The key is missing. Enable TLS')
  expect(message).toContain('allowPublicKeyRetrieval=true')
})
