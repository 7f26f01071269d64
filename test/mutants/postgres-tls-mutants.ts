import type { Catcher, Mutant } from './mutant.ts'

const tls = (name: string): Catcher => ({
  kind: 'test',
  file: 'test/processes/libraries/postgres-tls.slow.test.ts',
  name,
})

/** The rules that keep a connection to PostgreSQL from being weaker than its address asks for. */
export const postgresTlsMutants: readonly Mutant[] = [
  {
    fault: 'a direct address does not inherit the TLS of the pool',
    package: 'postgres',
    code: 'const hasOwnTls = direct.ssl !== undefined',
    replacement: 'const hasOwnTls = true',
    caughtBy: [tls('gives its TLS to a direct address that has none')],
  },
  {
    fault: 'a request for TLS that pg ignores does not verify the server',
    package: 'postgres',
    code: "ssl = raisedTo(tls ?? 'none', ssl)",
    replacement: "ssl = raisedTo('none', ssl)",
    caughtBy: [tls('that ignores a request for TLS causes a warning, and Verdict honours the request')],
  },
  {
    fault: 'channel_binding and require_auth are not enforced',
    package: 'postgres',
    code: 'enforceLoginRules(client, plan.rules)',
    replacement: '',
    caughtBy: [tls('is refused for require_auth in "require_auth=md5"')],
  },
  {
    fault: 'pg_dump does not verify the server',
    package: 'cli',
    code: "verified: 'verify-full'",
    replacement: "verified: 'require'",
    caughtBy: [tls('makes pg_dump verify the server for "sslmode=require&channel_binding=require"')],
  },
  {
    fault: 'a remote direct address drops the TLS of a pool that verifies its server',
    package: 'sql',
    code: 'return isLocal || !poolVerifiesServer',
    replacement: 'return true',
    caughtBy: [tls('is refused if it is remote and the pool verifies its server')],
  },
  {
    fault: 'a remote direct address drops the channel binding of the pool',
    package: 'postgres',
    code: 'const isVerified = needsChannelBinding ||',
    replacement: 'const isVerified =',
    caughtBy: [tls('is refused if it is remote and the pool verifies its server')],
  },
]
