// Pays at two instances of Vendure, and prints the responses. Its argument is a `Plan` as JSON.

import { join } from 'node:path'
import { countEntries } from '../harness/ledger.ts'
import type { Plan } from '../harness/plan.ts'
import { startStage } from '../harness/stage.ts'
import { administrator } from './application.ts'

await using end = new AsyncDisposableStack()
const stage = await startStage(JSON.parse(process.argv[2] ?? '') as Plan, ['joined'], end)

async function startShop(job: 'serve' | 'play'): Promise<string> {
  const shop = end.use(stage.spawnTask(job, 'joined', undefined, join(import.meta.dirname, 'payment-shop-main.ts')))
  return (await shop.line(/^serving /)).slice('serving '.length)
}
const [first, second] = [await startShop('serve'), await startShop('play')]

/** A user with a session, who returns the data of a mutation or its errors. */
function newUser(api: 'admin-api' | 'shop-api'): (field: string, key?: string, shop?: string) => Promise<unknown> {
  let session: string | null = null
  return async (field, key, shop = first) => {
    const response = await fetch(`${shop}/${api}`, {
      method: 'POST',
      headers: {
        'content-type': 'application/json',
        ...(session !== null && { authorization: `Bearer ${session}` }),
        ...(key !== undefined && { 'idempotency-key': key }),
      },
      body: JSON.stringify({ query: `mutation { result: ${field} }` }),
    })
    session = response.headers.get('vendure-auth-token') ?? session
    const { data, errors } = Object(await response.json())
    return errors ?? data.result
  }
}

async function prepare(user: ReturnType<typeof newUser>, fields: readonly string[]): Promise<void> {
  for (const field of fields) {
    const result = JSON.stringify(await user(`${field} { __typename }`))
    if (/Error|message/.test(result)) throw new Error(`${field} has failed: ${result}`)
  }
}

const named = (more = ''): string => `translations: [{ languageCode: en, name: "Mug" ${more} }]`
await prepare(newUser('admin-api'), [
  `login(username: "${administrator.identifier}", password: "${administrator.password}")`,
  `createProduct(input: { ${named('slug: "mug", description: ""')} })`,
  `createProductVariants(input: [{ productId: 1, sku: "mug", price: 1000, stockOnHand: 10, ${named()} }])`,
  `createPaymentMethod(input: { code: "card", enabled: true, handler: { code: "card", arguments: [] }, ${named()} })`,
])

async function newCustomer(name: string, isValid: boolean): Promise<(key?: string, shop?: string) => Promise<unknown>> {
  const customer = newUser('shop-api')
  await prepare(customer, [
    'addItemToOrder(productVariantId: 1, quantity: 1)',
    `setCustomerForOrder(input: { firstName: "${name}", lastName: "Brown", emailAddress: "${name}@example.com" })`,
    'setOrderShippingAddress(input: { streetLine1: "Main Street 1", countryCode: "DE" })',
    'setOrderShippingMethod(shippingMethodId: 1)',
    'transitionOrderToState(state: "ArrangingPayment")',
  ])
  const payment = `addPaymentToOrder(input: { method: "card", metadata: { isValid: ${isValid} } }) {
    ... on Order { id state totalWithTax taxSummary { taxTotal } lines { linePriceWithTax } payments { state } }
    ... on ErrorResult { errorCode message } }`
  return (key, shop) => customer(payment, key, shop)
}

const [anna, ben] = [await newCustomer('anna', true), await newCustomer('ben', false)]
const results = {
  withoutKey: await anna(),
  clicks: await Promise.all([anna('one', first), anna('one', second)]),
  declines: [await ben('one', first), await ben('one', second)],
  debits: await countEntries(stage.ledger, 'joined'),
}
await stage.expectNothingPrepared()
console.log(`results ${JSON.stringify(results)}`)
