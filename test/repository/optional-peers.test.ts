import { expect, test } from 'vitest'
import manifest from '../../package.json' with { type: 'json' }
import { checkPeer, optionalPeers } from '../../packages/entries/optional-peers.ts'

test('package.json accepts any version of each peer, and each has a range that is checked when it is used', () => {
  const names = Object.keys(optionalPeers)
  expect(manifest).not.toHaveProperty('peerDependencies')
  expect(manifest.peerDependenciesMeta).toEqual(Object.fromEntries(names.map((name) => [name, { optional: true }])))
})

test.each(['3.11.0', '3.100.2', '3.28.0-canary.1'])('mysql2 %s is accepted', (version) => {
  expect(() => checkPeer('mysql2', version)).not.toThrow()
})

test.each(['2.30.0', '3.9.9', '4.0.0-rc.1', '10.0.0'])('mysql2 %s is refused with the supported range', (version) => {
  expect(() => checkPeer('mysql2', version)).toThrow(
    `supports mysql2 >=3.11.0 <4.0.0, but version ${version} is installed`,
  )
})
