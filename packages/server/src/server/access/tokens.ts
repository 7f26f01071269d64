import type { KeyObject } from 'node:crypto'
import { type Namespace, parseGroupId } from '@verdict/protocol'
import { authorityCertificate } from './certificates.ts'
import { keyFromSeed, labelKey, nkeyOf, signJwt } from './keys.ts'
import { type RoleName, roles, templatesOf } from './roles.ts'
import { derive, newestOf, type Secret, type Secrets } from './secret.ts'

/** The same for every secret, so that the servers stay in one account during a rotation. */
const account = labelKey('account', 'account')

/** Who holds a token, and what it may do. */
export interface Holder {
  readonly name: string
  readonly role: RoleName
  /** The only participants that it may call. */
  readonly calls?: readonly string[] | undefined
  /** The group of a replica. */
  readonly group?: string
}

/** For each name, the time up to which its tokens are refused, in ms. */
export type Revocations = ReadonlyMap<string, number>

const signerOf = (secret: Secret, role: RoleName): KeyObject => keyFromSeed(derive(secret, `role ${role}`))

/**
 * NATS revokes by this key. The logins of a server have other keys, so that revoking a service of the same name cannot
 * stop it.
 */
function userKey(name: string, role?: RoleName): string {
  return labelKey('user', `${role === 'replica' || role === 'server' ? role : 'user'} ${name}`)
}

const seconds = (ms: number): number => Math.floor(ms / 1_000)

/**
 * Returns a URL with the login, the certificates of the authorities, and the addresses. `readAccess` in the runtime
 * reads it.
 */
export function makeToken(secrets: Secrets, addresses: readonly string[], holder: Holder, wallMs: number): string {
  const { name, role, calls = ['*'], group } = holder
  const tags =
    group === undefined
      ? calls.map((called) => `calls:${called}`)
      : [`group:${group}`, `hello:${parseGroupId(group).name}`]
  const nats = { type: 'user', issuer_account: account, tags } as const
  const jwt = signJwt({ sub: userKey(name, role), name, iat: seconds(wallMs), nats }, signerOf(newestOf(secrets), role))
  const authorities = secrets.map((secret) => authorityCertificate(secret).toString('base64url'))
  return `verdict://${[jwt, ...authorities].join('~')}@${addresses.join(',')}`
}

/** What one NATS server needs in order to accept tokens. */
export interface Trust {
  readonly secrets: Secrets
  readonly namespace: Namespace
  /** A key for one run. Only this server reads what it signs, and NATS cannot reload another one. */
  readonly operator: KeyObject
}

/** Returns the part of the configuration of NATS that accepts tokens. */
export function trustConfiguration({ secrets, namespace, operator }: Trust, revocations: Revocations): object {
  const unlimited = { subs: -1, data: -1, payload: -1 }
  const scopes = roles.flatMap((role) => {
    const { publish, subscribe } = templatesOf(role, namespace)
    const template = { pub: { allow: publish }, sub: { allow: subscribe }, ...unlimited, bearer_token: true }
    return secrets.map((secret) => ({
      kind: 'user_scope',
      key: nkeyOf('account', signerOf(secret, role)),
      role,
      template,
    }))
  })
  const nats = {
    type: 'account',
    signing_keys: scopes,
    revocations: Object.fromEntries([...revocations].map(([name, atMs]) => [userKey(name), seconds(atMs)])),
    limits: { ...unlimited, conn: -1, wildcards: true },
  } as const
  const claims = { name: 'verdict', iat: 1 }
  return {
    operator: signJwt({ ...claims, sub: nkeyOf('operator', operator), nats: { type: 'operator' } }, operator),
    resolver: 'MEMORY',
    resolver_preload: { [account]: signJwt({ ...claims, sub: account, nats }, operator) },
  }
}
