import { hkdfSync } from 'node:crypto'
import { CommandError } from '@verdict/admin'
import type { Random } from '@verdict/runtime'

export const secretVariable = 'VERDICT_SECRET'

/**
 * Only a secret of at most this age may found a group, because empty volumes look the same on the first day and after a
 * disaster.
 */
const foundingMs = 3_600_000

/** The one secret of an installation, from which all keys are derived. */
export interface Secret {
  /** Grows with each rotation. */
  readonly generation: number
  /** When it was made or renewed. It is 0 after a rotation, so that the secret cannot found a group. */
  readonly madeMs: number
  readonly key: Buffer
}

/** One secret, or two during a rotation. All are accepted, and the first signs the certificates of the servers. */
export type Secrets = readonly [Secret, ...Secret[]]

export function newSecret(random: Random, generation: number, madeMs: number): Secret {
  return { generation, madeMs, key: Buffer.from(random.bytes(32)) }
}

export function formatSecret({ generation, madeMs, key }: Secret): string {
  return `verdict-secret-${generation}-${Math.floor(madeMs / 1_000)}-${key.toString('hex')}`
}

/** @throws CommandError, whose message does not contain the text */
export function readSecrets(text: string | undefined): Secrets {
  // A secret may be in quotes, or wrapped into several lines.
  const parts = (text ?? '').replaceAll(/[\s"']/g, '').split(/[,;]|(?=verdict-secret-)/i)
  const [first, ...others] = parts.filter((part) => part !== '').map(readSecret)
  if (first === undefined)
    throw new CommandError(
      'usage',
      `${secretVariable} is not set. Create the secret once with \`verdict secret\`, keep it, and give it to every server.`,
    )
  if (others.length > 1)
    throw new CommandError(
      'usage',
      `${secretVariable} has more than two secrets. A rotation needs only the old and the new one.`,
    )
  // Otherwise it is not known which one signs the tokens, and they might all end with the rotation.
  if (others[0]?.generation === first.generation)
    throw new CommandError(
      'usage',
      `${secretVariable} has two secrets of the same generation. Make the new one with \`verdict secret --rotate\` while the variable has only the old one.`,
    )
  return [first, ...others]
}

function readSecret(text: string): Secret {
  const [, generation, seconds, key] = /^verdict-secret-(\d{1,6})-(\d{1,12})-([\da-f]{64})$/i.exec(text) ?? []
  if (key === undefined)
    throw new CommandError(
      'usage',
      `${secretVariable} is not the complete output of \`verdict secret\`, which has the form verdict-secret-1-….`,
    )
  return { generation: Number(generation), madeMs: Number(seconds) * 1_000, key: Buffer.from(key, 'hex') }
}

/** The secret that signs tokens, so that they outlive a rotation that is under way. */
export function newestOf(secrets: Secrets): Secret {
  return secrets.reduce((newest, secret) => (secret.generation > newest.generation ? secret : newest))
}

export function mayFound(secrets: Secrets, wallMs: number): boolean {
  return secrets.length === 1 && Math.abs(wallMs - secrets[0].madeMs) < foundingMs
}

/** Derives 32 bytes for one use. Issued tokens depend on the result, so the inputs must never change. */
export function derive({ key }: Secret, use: string): Buffer {
  return Buffer.from(hkdfSync('sha256', key, 'verdict 1', use, 32))
}
