import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, test } from 'vitest'
import { readInventory } from '../../../infra/demo/audit-inventory.ts'
import { crashKits } from '../../../test/crash-points/crash-kits.ts'
import { defineInventory } from './participant.ts'

const folder = mkdtempSync(join(tmpdir(), 'verdict-inventory-'))
const store = join(folder, 'store')
afterAll(() => rmSync(folder, { recursive: true, force: true }))

test.each(crashKits)('stock is reserved once or not at all, wherever inventory crashes ($name)', async ({ kit }) => {
  const report = await kit({
    define: () => defineInventory(store, { tea: 10 }),
    call: { operation: 'reserve', input: { orderId: 'o1', sku: 'tea', quantity: 2 } },
    reset: () => rmSync(store, { recursive: true, force: true }),
    state: () => {
      const { stock, reservations } = readInventory(store)
      return { stock, reservations }
    },
  })
  report.assert()
})
