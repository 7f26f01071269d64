import { Shop, type ShopOptions } from '../../../../infra/shop/shop.ts'

export const partsProgram = 'test/processes/end-to-end/parts-shop/main.ts'

/**
 * Starts the shop with `defineParticipant`, `serve` and `connect` in place of `startService`, and with replicas on one
 * NATS server. Its services run the same queries, but as operations, and its commits never take the short path. It has
 * no service `loyalty`.
 */
export function startPartsShop(options: Pick<ShopOptions, 'preload' | 'environment'> = {}): Promise<Shop> {
  return Shop.start({ ...options, plainNats: true, program: partsProgram })
}

/** Both kinds of shop, for `describe.each`. */
export const shops: readonly { readonly api: 'connect' | 'startService'; readonly start: typeof startPartsShop }[] = [
  { api: 'connect', start: startPartsShop },
  { api: 'startService', start: (options) => Shop.start(options) },
]
