import { type Catcher, inFile, type Mutant } from './mutant.ts'

function mutant(home: string, fault: string, code: string, replacement: string, catcher: Catcher): Mutant {
  return { fault: `retries: ${fault}`, package: home, code, replacement, caughtBy: [catcher] }
}

const memory = (title: string): Catcher => inFile('test/processes/serializable/memory', title)
const skippedRead = memory('is not excused by the same read after the write that used the cached value')

/** The checks that a retry does not commit what a lost attempt has left in memory. */
export const retryMutants: readonly Mutant[] = [
  mutant('client', 'a changed result is accepted', "cached === 'stale'", 'false', skippedRead),
  mutant(
    'client',
    'a read is not repeated before a write',
    "step.kind !== 'read' && this.#mayHaveSkippedRead(participant)",
    'false',
    skippedRead,
  ),
  mutant(
    'client',
    'a late read stands in for a skipped one',
    'if (inTime === undefined) this.#late.add(lost)',
    '',
    skippedRead,
  ),
  mutant(
    'client',
    "the callback's error is not checked",
    'await this.steps?.conclude(true)',
    '',
    memory('replaces an error of the callback that rests on an old value'),
  ),
  mutant(
    'client',
    'a read that fails now is no conflict',
    '!this.#branches.get(participant)?.explain(error)?.retryable',
    'false',
    memory('fails when it is repeated ends the transaction with the conflict'),
  ),
  mutant(
    'client',
    'a GET that writes is repeated',
    'isRepeatable && read',
    'read',
    memory('a GET whose route has written'),
  ),
  mutant(
    'client',
    'a form may lose its writes',
    'this.steps?.hasAllWrites === false',
    'false',
    memory('skips a write for a form is refused'),
  ),
  mutant(
    'client',
    'a form that is still arriving is retried',
    'currentForm()?.readableEnded !== false',
    'true',
    memory('still arriving is not retried'),
  ),
  mutant(
    'context',
    'the files of a form are not noticed',
    "attempt.noteUpload('file')",
    'void 0',
    memory('takes from an iterator is not retried'),
  ),
  mutant(
    'context',
    'an older iterator hides the request',
    'if (!this.readableEnded) currentAttempt()',
    'if (false) currentAttempt()',
    memory('through an older iterator is not retried'),
  ),
  mutant(
    'context',
    'a web stream is read twice',
    'Readable.isDisturbed(this as never)',
    'false',
    memory('by pipeTo refuses the retry'),
  ),
  mutant(
    'postgres',
    'a function is called again',
    'functionsIn(bare).some((name) => !pureWords.has(name))',
    'false',
    memory('calls a function'),
  ),
  mutant(
    'postgres',
    'SKIP LOCKED is repeated',
    "unstableClause.test(bare) ? 'unstable' : 'query'",
    "'query'",
    memory('skips locked rows'),
  ),
  mutant(
    'postgres',
    'a read is repeated without its settings',
    "use === 'query' && !hasSettings",
    "use === 'query'",
    memory('follows a setting'),
  ),
  mutant(
    'client',
    'a smaller batch stands in for a whole one',
    "return isSeen || !contains(now, part) ? 'current' : 'stale'",
    "return 'current'",
    memory('whose cached part has changed'),
  ),
  mutant(
    'client',
    'a new id excuses later reads',
    "lost.step.kind === 'read' || again.rows?.[0] !== lost.rows?.[0]",
    'true',
    memory('warns after a result that differs in every attempt'),
  ),
]
