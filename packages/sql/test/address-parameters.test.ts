import { ResourceUnfitError } from '@verdict/participant'
import { expect, test } from 'vitest'
import { type AddressParameter, diagnoseParameters, fateOfUnknown } from '../src/connection/address-parameters.ts'

const diagnose = (...parameters: readonly AddressParameter[]): readonly string[] =>
  diagnoseParameters('The URL', parameters)

test('honoured and harmless parameters are not reported', () => {
  expect(diagnose({ name: 'sslmode', fate: 'honoured' }, { name: 'max', fate: 'harmless' })).toEqual([])
})

test('all ignored parameters are named in one warning', () => {
  expect(
    diagnose({ name: 'a', fate: 'ignored' }, { name: 'b', fate: 'ignored' }, { name: 'a', fate: 'ignored' }),
  ).toEqual(["The URL has the parameters a, b, which Verdict's connections ignore."])
})

test('a request for TLS that the pool ignores gives a warning with its remedy', () => {
  expect(diagnose({ name: 'sslaccept', fate: 'ignored-by-pool', remedy: 'Set ssl.' })).toEqual([
    "The URL has the parameter sslaccept, which Verdict's connections honour, but your own pool ignores. Set ssl.",
  ])
})

test('a parameter for TLS that cannot be honoured is refused by name', () => {
  const refuse = (): unknown => diagnose({ name: 'a', fate: 'ignored' }, { name: 'sslcrl', fate: 'refused' })
  expect(refuse).toThrow(ResourceUnfitError)
  expect(refuse).toThrow('The URL has the parameter sslcrl, which Verdict cannot honour.')
})

test('an unknown parameter is refused only if its name is about TLS or authentication', () => {
  expect(['sslmod', 'useTLS', 'require_auth'].map((name) => fateOfUnknown(name))).toEqual([
    'refused',
    'refused',
    'refused',
  ])
  expect(['colour', 'author'].map((name) => fateOfUnknown(name))).toEqual(['ignored', 'ignored'])
  expect(['useSsl', 'SSLMod', 'enabledTLSProtocol'].map((name) => fateOfUnknown(name))).toEqual([
    'refused',
    'refused',
    'refused',
  ])
  expect(['accessLevel', 'compressLevel'].map((name) => fateOfUnknown(name))).toEqual(['ignored', 'ignored'])
})

test('text that is not a name is not printed', () => {
  expect(diagnose({ name: 'secret@host/shop', fate: 'ignored' }).join()).not.toContain('secret')
})

test.each([
  ['encrypt', 'false', 'ignored'],
  ['encrypt', 'true', 'refused'],
  ['ssl_verify', '0', 'ignored'],
  ['trustServerCertificate', 'true', 'ignored'],
  ['trustServerCertificate', 'false', 'refused'],
  ['tlsInsecure', 'false', 'refused'],
])('an unknown %s=%s is %s, by whether it asks for protection', (name, value, fate) => {
  expect(fateOfUnknown(name, value)).toBe(fate)
})
