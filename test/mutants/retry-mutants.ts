import { type Catcher, inFile, type Mutant } from './mutant.ts'

function mutant(home: string, fault: string, code: string, replacement: string, catcher: Catcher): Mutant {
  return { fault: `retries: ${fault}`, package: home, code, replacement, caughtBy: [catcher] }
}

const memory = (title: string): Catcher => inFile('test/processes/serializable/memory', title)
const conflict = (title: string): Catcher => inFile('test/processes/serializable/conflicts', title)
const unit = (title: string): Catcher => inFile('packages/client/test/retry', title)
const skippedRead = memory('is not excused by the same read after the write that used the cached value')

/** The checks that a retry does not commit what a lost attempt has left in memory. */
export const retryMutants: readonly Mutant[] = [
  mutant(
    'client',
    'isolationLevel runs a callback again',
    "serial && method === 'submit' ?",
    'serial ?',
    conflict('isolationLevel alone runs the callback of transaction once'),
  ),
  mutant(
    'client',
    "join hides a conflict behind the driver's error",
    'isSerializable && error.retryable',
    'false',
    conflict('isolationLevel alone runs the callback of join once'),
  ),
  mutant(
    'client',
    'a retry overlaps with the lost callback',
    'await this.series.track(callback)',
    'await callback()',
    unit('is retried when it has ended'),
  ),
  mutant(
    'client',
    'a retry begins after its wait has failed',
    'if (attempts.series?.running.size)',
    'if (false)',
    unit('is not retried after half of the remaining budget'),
  ),
  mutant(
    'client',
    'a retry overlaps with the code of tx.local',
    'this.#state.attempt?.series.track(() => work(context)) ?? ',
    '',
    conflict('a retry waits for the code of tx.local, even if the callback has not'),
  ),
  mutant(
    'participant',
    'the retry of a job overlaps with the lost operation',
    '!(await this.#operationEnds())',
    'false',
    conflict('is retried after a conflict only when its operation has ended'),
  ),
  mutant(
    'client',
    'a failure waits for an abandoned first call',
    'this.#isAbandoned(participant))',
    'false)',
    conflict('releases its locks, although the operation goes on'),
  ),
  mutant(
    'client',
    'a skipped step is accepted',
    'if (!isLookup?.()) this.#checkSteps(',
    'if (false) this.#checkSteps(',
    memory('refuses a plain retry too'),
  ),
  mutant(
    'client',
    'a late read stands in for a skipped one',
    'one.key === again.key && isInTime(one, wroteAt)',
    'one.key === again.key',
    skippedRead,
  ),
  mutant(
    'client',
    'a later read of another row stands in for a skipped one',
    ' && isInTime(one, reachedAt)',
    '',
    memory('is not excused by a read of another row that the lost attempt has not reached'),
  ),
  mutant(
    'client',
    'a smaller batch stands in for a whole one',
    'one.size <= again.size && ',
    '',
    memory('because a loader may have cached the rest'),
  ),
  mutant(
    'client',
    "the callback's error is not checked",
    'this.#checkError(error)',
    'void 0',
    memory('replaces an error of the callback that rests on an old value'),
  ),
  mutant(
    'client',
    'an early error counts as a skipped step',
    'this.#checkSteps(true, remedy)',
    'this.#checkSteps(false, remedy)',
    memory('keeps its error'),
  ),
  mutant(
    'client',
    'only the latest lost attempt is compared',
    'compareSteps(one, latest).skipped.length > 0',
    'false',
    inFile('test/processes/retries/postgres', 'is refused after three lost attempts'),
  ),
  mutant(
    'client',
    'a changed result is no cause',
    'again.result !== partner.result',
    'false',
    memory('a query without a table'),
  ),
  mutant(
    'client',
    'an unseen input is no cause',
    'let differsAt = lost.unseenFrom',
    'let differsAt = Infinity',
    memory('a value from outside'),
  ),
  mutant(
    'client',
    'a request id excuses later steps',
    ".replaceAll(freshHeaders, '')",
    '',
    memory('a response with a new request id'),
  ),
  mutant(
    'postgres',
    'a new id excuses later steps',
    'onlyAddsRows(text) ? newRowsOf : rowsOf',
    'rowsOf',
    memory('an insert that returns a new id and time'),
  ),
  mutant(
    'sql',
    'a check calls a getter',
    'Object.getOwnPropertyDescriptor(object, field)?.value',
    'Reflect.get(object, field)',
    inFile('test/processes/libraries/retries', 'the checks call no getter of a TypeORM entity'),
  ),
  mutant(
    'client',
    'a form that is still arriving is retried',
    'form?.readableEnded === false',
    'false',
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
]
