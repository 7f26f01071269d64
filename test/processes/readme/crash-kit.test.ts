import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { faults } from '../../../packages/testing/src/crash-kit/fault-messages.ts'

const root = join(import.meta.dirname, '..', '..', '..')
const page = readFileSync(join(root, 'docs/guides/testing.md'), 'utf8')

test("the crash kit's example is the test of the shop's payments", () => {
  const shown = [...page.matchAll(/```ts\n([\s\S]*?)```/g)].map(([, program]) => program)
  expect(shown).toContain(readFileSync(join(root, 'services/payments/test/crash.slow.test.ts'), 'utf8'))
})

test('the finding that is shown is one that the kit makes', () => {
  const subject = { operation: 'debit', session: 'the `sql`' }
  const { sentence, remedy } = faults.left(subject, 'After a crash before the vote', '')
  expect(page).toContain(`\n${sentence}\n  ${remedy}\n`)
})
