import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterEach, expect, test, vi } from 'vitest'
import { auditArguments } from '../../../infra/demo/audit-arguments.ts'
import { placeOrders } from '../../../infra/demo/customers.ts'
import { Ledger } from '../../../infra/demo/ledger.ts'
import { readOrders } from '../../../infra/demo/order.ts'
import { shops } from './parts-shop/start.ts'

const root = join(import.meta.dirname, '..', '..', '..')

afterEach(() => void vi.unstubAllEnvs())

test.each(shops)(
  'the shop with $api sells over the built-in broker, even if the broker is killed meanwhile',
  async ({ start }) => {
    vi.stubEnv('NATS_URL', undefined)
    vi.stubEnv('NATS_BROKER', 'own')
    await using shop = await start()
    const ledger = new Ledger()
    const orders = readOrders(join(root, 'services', 'checkout', 'orders.jsonl')).slice(0, 40)
    const placed = placeOrders(orders, 8, () => shop.checkoutUrl, ledger, new AbortController().signal)
    await vi.waitUntil(() => ledger.entries.length >= 10, { timeout: 60_000 })
    await shop.nats.restart()
    await placed
    expect(ledger.committed).toBeGreaterThan(20)
    const file = join(shop.folder, 'ledger.jsonl')
    ledger.writeTo(file)
    const audit = [join(root, 'infra', 'demo', 'audit.ts'), ...auditArguments(shop, file)]
    const { stdout } = await promisify(execFile)(process.execPath, audit) // fails when the books do not balance
    expect(stdout).toContain('The books balance')
  },
)
