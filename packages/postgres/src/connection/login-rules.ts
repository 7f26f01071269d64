// libpq's `channel_binding=require` and `require_auth`, which `pg` does not have.
import { ResourceUnfitError } from '@verdict/participant'
import type pg from 'pg'
import type { UrlParameters } from './url-parameters.ts'

/** How the server must authenticate a connection. */
export interface LoginRules {
  readonly needsChannelBinding: boolean
  /** The value of `require_auth`: the allowed methods, or the forbidden ones, each after a `!`. */
  readonly methods: string | undefined
}

export function loginRulesOf(parameters: UrlParameters): LoginRules {
  return {
    needsChannelBinding: parameters.get('channel_binding') === 'require',
    methods: parameters.get('require_auth'),
  }
}

/** Makes `connect` fail if the server authenticates in another way. The connection ends before a password is sent. */
export function enforceLoginRules(client: pg.Client, { needsChannelBinding, methods }: LoginRules): void {
  if (!needsChannelBinding && methods === undefined) return
  const { connection } = client
  const refuse = (name: string, why: string): void => {
    connection.stream.destroy()
    connection.removeAllListeners('readyForQuery') // that message may be in the same packet
    const message = `The PostgreSQL address has the parameter ${name}, which Verdict cannot honour, because ${why}. Change that, or remove the parameter.`
    connection.emit('error', new ResourceUnfitError(message))
  }
  let isAuthenticated = false
  const check = (method: string, isBound = false): void => {
    if (!allows(methods, method)) refuse('require_auth', `the server's method of authentication is "${method}"`)
    else if (needsChannelBinding && !isBound)
      refuse('channel_binding', 'channel binding needs TLS, a server that asks for SCRAM-SHA-256, and pg 8.14 or later')
  }
  const onPassword = (method: string) => (): void => {
    isAuthenticated = true
    check(method)
  }
  connection.prependListener('authenticationCleartextPassword', onPassword('password'))
  connection.prependListener('authenticationMD5Password', onPassword('md5'))
  connection.prependListener('authenticationSASL', ({ mechanisms }: { readonly mechanisms: readonly string[] }) => {
    const canBind = Reflect.get(client, 'enableChannelBinding') === true && 'getPeerCertificate' in connection.stream
    check('scram-sha-256', canBind && mechanisms.includes('SCRAM-SHA-256-PLUS'))
  })
  // With SCRAM, only the last message proves that the server knows the password. `pg` checks that proof.
  connection.prependListener('authenticationSASLFinal', () => {
    isAuthenticated = true
  })
  const onAccepted = (): void => {
    if (!isAuthenticated) check('none')
  }
  connection.prependListener('authenticationOk', onAccepted)
  connection.prependOnceListener('readyForQuery', onAccepted)
}

function allows(methods: string | undefined, method: string): boolean {
  if (methods === undefined) return true
  const list = methods.split(',').map((one) => one.trim())
  return list.every((one) => one.startsWith('!')) ? !list.includes(`!${method}`) : list.includes(method)
}
