import { inFile, type Mutant } from './mutant.ts'

const mutant = (fault: string, code: string, replacement: string, name: string): Mutant => ({
  fault: `idempotency keys: the client ${fault}`,
  package: 'client',
  code,
  replacement,
  caughtBy: [{ kind: 'test', file: 'test/simulation/idempotency-keys.test.ts', name }],
})

const replay = (fault: string, code: string, replacement: string, name: string): Mutant => ({
  fault: `replays: ${fault}`,
  package: 'client',
  code,
  replacement,
  caughtBy: [inFile('test/smoke/key-data', name)],
})

const inHistories = inFile('test/simulation/keys/key-histories', 'each key takes effect once, and its replays are true')
const once = 'concurrent repeats from two clients run the callback once, and get its value and id (K2)'

/** The client's rules for idempotency keys. The resources have their own lists. */
export const clientKeyMutants: readonly Mutant[] = [
  mutant(
    'runs the callback beside the holder',
    "if (claim.kind !== 'claimed') return",
    "if (claim.kind === 'stored') return",
    once,
  ),
  {
    fault: 'idempotency keys: a branch that has only a key ends as read-only',
    package: 'participant',
    code: ' || this.#hasClaimedKey',
    replacement: '',
    caughtBy: [
      {
        kind: 'test',
        file: 'test/processes/crash-kit/idempotency-keys.slow.test.ts',
        name: 'on postgres > a request that writes in stock takes effect once after a crash at "durable"',
      },
    ],
  },
  mutant(
    'reports an unchecked key as aborted',
    'if (!isRefusal) return cause',
    'return cause',
    'is not reported as aborted (K3)',
  ),
  mutant('does not wake a repeat', 'turn.abort(null)', '', 'an abort frees the key for a waiting repeat (K4)'),
  mutant(
    'does not store the value',
    'encodeStoredValue(returned)',
    'encodeStoredValue(undefined)',
    'also in entities (K5)',
  ),
  mutant('ignores the fingerprint', 'stored.fingerprint !== key.fingerprint', 'false', 'of its fields does not (K6)'),
  mutant('ignores case', '[formerName, key]', '[formerName, key.toLowerCase()]', 'a missing key is no key (K8)'),
  {
    fault: 'key histories: a replay is answered before its key is durable',
    package: 'testing',
    code: 'await this.#log.flush()\n    this.tables.apply(record)',
    replacement: 'this.tables.apply(record)\n    await this.#log.flush()',
    caughtBy: [inHistories],
  },
  {
    fault: 'key histories: a request in doubt is reported as committed',
    package: 'client',
    code: 'if (isInDoubt(error)) adviseRepeat(error)',
    replacement:
      "if (isInDoubt(error)) return { outcome: 'committed', replayed: false, value: last.id, receipt: { id: last.id } }",
    caughtBy: [inHistories],
  },
  {
    fault: 'key histories: a commit in two phases does not store its key',
    package: 'testing',
    code: "if (note.idempotencyKey && !(await this.#insertKey(note.idempotencyKey)))\n        return { kind: 'refused', reason: keyTaken }\n      const othersMayLock",
    replacement: 'const othersMayLock',
    caughtBy: [inHistories],
  },
  replay('an instance with toJSON loses its class', ': !keepsClass(value))', ': true)', 'has the JSON of its toJSON'),
  replay(
    'an instance is not compared with its copy',
    'return chooseCopyOfInstance(',
    'return fields ?? chooseCopyOfInstance(',
    'a decimal in @Transform()',
  ),
  replay(
    'toJSON shows the hidden fields of another instance',
    'checkCopyOfJson(value, json)',
    '',
    'copies an instance with an excluded field',
  ),
  replay('the code of a group is not compared', 'groups.length === 0', 'true', 'the @Transform() of a group'),
  replay(
    'the code of @Type() is not compared',
    'prototypes.add(prototype)',
    'void prototype',
    'plain data with @Type()',
  ),
  replay(
    'the methods of a subclass count as copied',
    'prototypes.findIndex((one) => rules.areHidden || rules.has(one))',
    '0',
    'the toJSON of a subclass without decorators',
  ),
  replay(
    'the JSON of a subclass is stored although it differs',
    'if (respondsAlike(instance, json)) ',
    '',
    'the toJSON of a subclass without decorators',
  ),
  replay('a private field counts as copied', ' && !hasPrivateFields(part)', '', 'a private field in a getter'),
  replay('a method counts as copied', 'if (losesMethods)', 'if (false)', 'a decimal in toJSON'),
  replay(
    'a copy that is not exact is always refused',
    ' || respondsAlike(instance, copy)',
    '',
    'that @Transform() prints gives the same responses in a replay',
  ),
  replay('a random field is refused', 'first !== again && ', 'false && ', 'is random in each response'),
  replay(
    'a check calls the functions of an entity',
    "typeof field === 'function' && name !== 'constructor'",
    'false',
    'calls no function in its fields',
  ),
  replay(
    'a stream is stored as its fields',
    'if (isStream(value))',
    'if (false)',
    'a file with a web stream is refused',
  ),
  replay('a value of Temporal becomes a string', 'markTemporal(value) ?? ', '', 'a duration keeps its units'),
]
