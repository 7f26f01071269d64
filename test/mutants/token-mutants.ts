import { type Mutant, test } from './mutant.ts'

/** A test on the NATS of a server. */
function onNats(name: string): Mutant['caughtBy'] {
  return [{ kind: 'test', file: 'test/processes/server/tokens.test.ts', name }]
}

/** What the tokens of `verdict server` allow. */
export const tokenMutants: readonly Mutant[] = [
  {
    fault: 'a token may act under any name',
    package: 'server',
    code: "zname: '{{name()}}'",
    replacement: "zname: '*'",
    caughtBy: onNats('a recorded token for the role participant has exactly those of a NATS user'),
  },
  {
    fault: 'a token with --calls may call every participant',
    package: 'server',
    code: "zcalls: '{{tag(calls)}}'",
    replacement: "zcalls: '*'",
    caughtBy: onNats('--calls lets a client call only the listed participants'),
  },
  {
    fault: 'a token that was made in the second of its revocation stays valid',
    package: 'server',
    code: '[userKey(name), seconds(atMs)]',
    replacement: '[userKey(name), seconds(atMs) - 1]',
    caughtBy: onNats('disconnects a revoked service, ignores a damaged file, and accepts a new token'),
  },
  {
    fault: 'a token that is made during a rotation ends with the old secret',
    package: 'server',
    code: 'signerOf(newestOf(secrets), role)',
    replacement: 'signerOf(secrets[0], role)',
    caughtBy: onNats('passes calls between the phases new,old and new of a rotation'),
  },
  {
    fault: 'a token may be signed by either of two unrelated secrets',
    package: 'server',
    code: 'others[0]?.generation === first.generation',
    replacement: 'false',
    caughtBy: [test('cli/server-settings', 'is followed by a secret that is not its successor')],
  },
]
