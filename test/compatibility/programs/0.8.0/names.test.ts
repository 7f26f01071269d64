import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { BranchNote, DeferredCallStore, KeyClaim, NewKey, OpenBranch, ResourceContext } from 'verdict/participant'
import { expect, expectTypeOf, test } from 'vitest'

const folder = join(import.meta.dirname, 'names')

// The files have only the names that 0.8.0 added. The compiler checks the types.
test.each(readdirSync(folder))('every name of %s is there', async (file) => {
  const names: object = await import(join(folder, file))
  expect(names).toHaveProperty('emitAfterCommit', expect.any(Function))
})

test('a custom resource can use the members that 0.8.0 added', () => {
  expectTypeOf<ResourceContext['isTest']>().toExtend<boolean | undefined>()
  expectTypeOf<BranchNote['idempotencyKey']>().toExtend<NewKey | undefined>()
  expectTypeOf<(hash: string) => Promise<KeyClaim>>().toExtend<OpenBranch<object>['claimKey']>()
  expectTypeOf<(limit: number) => Promise<[]>>().toExtend<DeferredCallStore['countOthers']>()
})
