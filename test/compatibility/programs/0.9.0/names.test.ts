import type { Receipt } from 'verdict'
import type { OpenBranch, StatementHooks } from 'verdict/participant'
import type { WaitForCommits } from 'verdict/protocol'
import { expectTypeOf, test } from 'vitest'

// 0.9.0 added only types, which the compiler checks here and in the folder `names`.
test('a custom resource can use the members that 0.9.0 added', () => {
  expectTypeOf<(hooks: StatementHooks) => void>().toExtend<OpenBranch<object>['watchStatements']>()
  expectTypeOf<ReturnType<StatementHooks['beforeStatement']>>().toExtend<Promise<void> | undefined>()
  expectTypeOf<(mayHaveLocked: boolean) => void>().toExtend<StatementHooks['afterStatement']>()
})

test('the values of waitForCommits and the waits of a receipt keep their types', () => {
  expectTypeOf<'after-locks' | 'always' | 'never'>().toExtend<WaitForCommits>()
  expectTypeOf<NonNullable<Receipt['cost']>['waits']>().toExtend<Readonly<Record<string, number>> | undefined>()
})
