import { conformance, type Mutant, test } from './mutant.ts'

const arrives = test('protocol/value-codec', 'arrives as its type promises, or is refused with its path')

const sharesNothing = test('protocol/value-codec', 'shares no memory with what it was read from')

/** A branch of LMDB decodes its own writes from the bytes that it will commit. */
const staysInStore = conformance(
  'lmdb',
  'bytes are copied as a session writes and reads them: who changes them later does not change the store',
)

const overNats = (what: string) => test('testing/values', `over NATS, a value that arrives > ${what}`)

const careless = test(
  'raft/replica',
  'callers may change bytes after proposing them, and state machines the bytes they were given',
)

const asPromised = 'matches its type, or is refused with its path'

/** Values of programs are copied whole, or refused (docs/reference/options.md, "Values that travel"). */
export const valueMutants: readonly Mutant[] = [
  {
    fault: 'a Buffer is a view of the message that it came in',
    package: 'protocol',
    code: 'Uint8Array.prototype.slice.call(this.#view(length))',
    replacement: 'this.#view(length)',
    caughtBy: [sharesNothing],
  },
  {
    fault: 'a Uint8Array is a view of the message that it came in',
    package: 'protocol',
    code: 'new Uint8Array(this.#view(length))',
    replacement: 'new Uint8Array(this.#bytes.buffer, this.#bytes.byteOffset + this.#skip(length), length)',
    caughtBy: [sharesNothing, staysInStore],
  },
  {
    fault: 'the packed list of a prepare is a view of the memory that the next packet uses',
    package: 'protocol',
    code: 'new Uint8Array(pack(list))',
    replacement: 'pack(list)',
    caughtBy: [test('protocol/codec', 'with a prepare keeps its long list when other packets were encoded in between')],
  },
  {
    fault: 'what keeps its data elsewhere arrives empty',
    package: 'protocol',
    code: 'if (fields.length === 0) this.#assertNot(whyNotEmpty(value))',
    replacement: '',
    caughtBy: [arrives],
  },
  {
    fault: 'private fields are lost unseen',
    package: 'protocol',
    code: 'if (hasPrivateFields(value))',
    replacement: 'if (kind !== kind)',
    caughtBy: [arrives],
  },
  {
    fault: 'an instance that has no data is taken for one with private fields',
    package: 'protocol',
    code: `typeof author === 'function' && privateField.test(Function.prototype.toString.call(author))`,
    replacement: `typeof author === 'function' && author !== Object`,
    caughtBy: [test('protocol/value-codec', 'an instance without data > arrives as its type promises')],
  },
  {
    fault: 'a stream travels as its inner state',
    package: 'protocol',
    code: 'if (isStream(value))',
    replacement: 'if (false)',
    caughtBy: [test('protocol/value-codec', 'a stream is refused with its path, and without its value')],
  },
  {
    fault: 'an entity that refers to itself is named by a path of many levels',
    package: 'protocol',
    code: 'if (this.#around.includes(value))',
    replacement: 'if (this.#around.length < 0)',
    caughtBy: [
      test('protocol/value-codec', 'an entity that refers to itself is refused with its path, and without its value'),
    ],
  },
  {
    fault: 'a shared value is written for each reference, however large it is',
    package: 'protocol',
    code: 'if (this.#at + bytes > this.#maxBytes)',
    replacement: 'if (this.#at < 0)',
    caughtBy: [test('protocol/value-codec', 'an object with many references is refused before it fills the memory')],
  },
  {
    fault: 'a setting is sent as its owner has changed it since',
    package: 'client',
    code: `const checked = this.#check(value, 'was given')
    if (`,
    replacement: `const checked = this.#check(await value, 'was given')
    if (`,
    caughtBy: [overNats(`as a setting > ${asPromised}`)],
  },
  {
    fault: 'a setting is sent as its owner has changed it while its schema was awaited',
    package: 'client',
    code: 'const copy = this.#copyOf(value)',
    replacement: 'const copy = value',
    caughtBy: [overNats('as a setting with a slow schema equals the value that was set')],
  },
  {
    fault: 'a transaction sets what its owner has changed while it waited for earlier log operations',
    package: 'client',
    code: 'this.logOperations.change(...(await change))',
    replacement: 'this.logOperations.change(...(await read()))',
    caughtBy: [overNats(`as a setting of a transaction > ${asPromised}`)],
  },
  {
    fault: 'submit runs the calls that are in the list later',
    package: 'client',
    code: 'return [...calls] as readonly PlannedCall[] as C',
    replacement: 'return calls',
    caughtBy: [overNats('in a one-shot transaction equals the value in the list of calls')],
  },
  {
    fault: 'hiding a part of a reason for one recipient changes it for all',
    package: 'client',
    code: 'this.reason = structuredClone(reason)',
    replacement: 'this.reason = reason',
    caughtBy: [overNats('as a reason is the same for every recipient')],
  },
  {
    fault: 'a log has the memory of a command that its caller uses again',
    package: 'raft',
    code: 'command: this.#copyUnlessShared(command)',
    replacement: 'command',
    caughtBy: [careless],
  },
  {
    fault: 'a state machine changes the log from which others are sent',
    package: 'raft',
    code: 'entry.index, this.#copyUnlessShared(entry.command)',
    replacement: 'entry.index, entry.command',
    caughtBy: [careless],
  },
  {
    fault: 'a state machine changes what it has written by writing into the same memory',
    package: 'raft',
    code: 'this.#space.put(key, copyBytes(value))',
    replacement: 'this.#space.put(key, value)',
    caughtBy: [careless],
  },
  {
    fault: 'a state machine changes the space by changing what it has read',
    package: 'raft',
    code: 'return value && copyBytes(value)',
    replacement: 'return value',
    caughtBy: [careless],
  },
  {
    fault: 'a state machine changes the space by changing what was listed',
    package: 'raft',
    code: '[key, copyBytes(value)]',
    replacement: '[key, value]',
    caughtBy: [careless],
  },
  {
    fault: 'details that have no form in JSON hide what was refused',
    package: 'participant',
    code: 'return inspect(details, { breakLength: Number.POSITIVE_INFINITY })',
    replacement: 'throw new TypeError()',
    caughtBy: [test('participant/define', 'a refusal > describes details that JSON cannot represent')],
  },
]
