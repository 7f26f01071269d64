import type { RunningService } from 'verdict'
import { until } from '../../../infra/servers/until.ts'
import { verdict as command } from '../../../infra/servers/verdict.ts'
import { Address } from '../changing/address.ts'
import type { Choices, Services, Shop } from './shop.ts'

export type Orders = RunningService<Services>

/** Starts `orders`, runs `before`, and cuts `orders` off. */
export async function startCutOff(
  shop: Shop,
  before?: (verdict: Orders) => Promise<void>,
  options: Choices = {},
): Promise<Orders> {
  const address = await Address.of(shop.cluster.member('a'))
  const environment = { ...shop.cluster.environment, VERDICT_PEERS: `a=127.0.0.1:${address.port}` }
  const verdict = await shop.startOrders({ ...options, servers: await command(environment, 'token', 'orders') })
  await verdict.transaction((tx) => shop.order(tx, shop.nextId()), { wait: 'applied' })
  await before?.(verdict)
  address[Symbol.dispose]()
  await until(() => !verdict.isReady)
  return verdict
}
