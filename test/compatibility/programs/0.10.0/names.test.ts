import type { DoctorReport } from 'verdict/cli'
import type { DeferredCallStore, OpenBranch, OpenCall, OpenOptions, Resource, ResourceFacts } from 'verdict/participant'
import type { CallKey, IsolationLevel, Reason, TransactionId, WaitForCommits } from 'verdict/protocol'
import type { rehearse } from 'verdict/testing'
import { expectTypeOf, test } from 'vitest'

// 0.10.0 exported only new types, which the compiler checks here and in the folder `names`.
test('a custom resource can use the members that 0.10.0 added', () => {
  type Validate = () => Promise<Reason | undefined>
  type FindKeys = (ids: readonly TransactionId[]) => Promise<TransactionId[]>
  expectTypeOf<OpenOptions['serializable']>().toExtend<'shared' | 'exclusive' | undefined>()
  expectTypeOf<boolean>().toExtend<ResourceFacts['canSerialize']>()
  expectTypeOf<boolean>().toExtend<OpenBranch<object>['keepsReadView']>()
  expectTypeOf<Validate>().toExtend<OpenBranch<object>['validate']>()
  expectTypeOf<Validate>().toExtend<OpenCall['validate']>()
  expectTypeOf<() => Promise<boolean>>().toExtend<OpenBranch<object>['confirmReadOnly']>()
  expectTypeOf<FindKeys>().toExtend<Resource<object>['findKeysOf']>()
  expectTypeOf<{
    remember(session: object, keys: readonly CallKey[], keepMs: number): Promise<CallKey[]>
    deleteExpired(limit: number): Promise<number>
  }>().toExtend<DeferredCallStore['received']>()
})

test('the new values of options and the new fields of reports keep their types', () => {
  expectTypeOf<'serializable' | 'Serializable' | 'SERIALIZABLE'>().toExtend<IsolationLevel>()
  expectTypeOf<'after-calls'>().toExtend<WaitForCommits>()
  expectTypeOf<DoctorReport['statements']>().toExtend<readonly string[] | undefined>()
  expectTypeOf<Awaited<ReturnType<typeof rehearse>>['skipped']>().toExtend<readonly string[]>()
})
