import { type Catcher, conformance, type Mutant, test } from './mutant.ts'

function mutant(fault: string, code: string, replacement: string, catcher: Catcher): Mutant {
  return { fault: `idempotency keys: LMDB ${fault}`, package: 'lmdb', code, replacement, caughtBy: [catcher] }
}

const expiry = conformance('lmdb', 'only expired keys are deleted, in bounded batches, beside a prepared key')

/** Idempotency keys on LMDB. */
export const lmdbKeyMutants: readonly Mutant[] = [
  mutant(
    'takes no lock for a claim',
    "void this.#locks.acquire(transaction, lock, 'exclusive', 0)",
    '',
    conformance('lmdb', 'a claim makes it busy until the branch ends, and stores nothing'),
  ),
  mutant(
    'stores a key twice',
    "if (this.claim(transaction, hash).kind !== 'claimed') return false",
    '',
    conformance('lmdb', 'commit is refused if it is prepared or stored, even without any claim'),
  ),
  mutant(
    'frees a prepared key at a restart',
    'of row.locks)',
    "of row.locks.filter(([name]) => !name.startsWith('idempotency')))",
    conformance('lmdb', 'it stays busy or stored after a crash of the store'),
  ),
  mutant('deletes a key before it expires', 'this.#wallMs() + keepMs', 'this.#wallMs() - 1', expiry),
  mutant(
    'deletes all expired keys in one batch',
    'if (entries.length >= limit) break\n      entries.push(key)',
    'entries.push(key)',
    expiry,
  ),
  mutant('deletes a reused key by its former expiry', 'row && Uint8Array.of(0)', 'Uint8Array.of(0)', expiry),
  mutant(
    'ignores a key that an earlier release has committed',
    'await journal.keys.migrate()',
    '',
    test('lmdb/idempotency-keys', 'an idempotency key counts if an earlier release has committed its prepared branch'),
  ),
  mutant(
    'lets an operation write a key',
    'if (isReserved(key)) throw',
    'if (false) throw',
    test('lmdb/idempotency-keys', 'an operation cannot write an idempotency key'),
  ),
]
