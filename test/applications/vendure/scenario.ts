// An administrator sets up two channels, and customers buy in both, all through Vendure's GraphQL APIs.

import { refusedIndependentCommit } from '../harness/comparison.ts'
import type { Scenario, Steps } from '../harness/scenario.ts'
import { administrator, vendure } from './application.ts'

/** The fields of responses that later steps use. */
interface Entity {
  readonly id: string
  readonly options: readonly Entity[]
  readonly values: readonly Entity[]
  readonly lines: readonly (Entity & { readonly quantity: number })[]
  readonly payments: readonly (Entity & { readonly state: string })[]
}

interface Answer<Data> {
  readonly data: Data
  /** The token of the session, if the request has begun one. */
  readonly session: string | undefined
}

interface Client {
  readonly api: 'admin-api' | 'shop-api'
  readonly session?: string | undefined
  readonly channel?: string
}

const problem = '... on ErrorResult { errorCode message }'
const orderFields = `id code state active totalWithTax shippingWithTax couponCodes discounts { description amountWithTax }
  customer { emailAddress } lines { id quantity linePriceWithTax productVariant { sku } } payments { id state amount }`
const order = `{ ... on Order { ${orderFields} } ${problem} }`
const variant = '{ id sku name priceWithTax stockLevels { stockOnHand stockAllocated } options { code } }'
const address = 'fullName: "Anna Adler", streetLine1: "Main Street 1", countryCode: "DE"'
const password = 'a-password-of-a-customer'

const named = (name: string, more = ''): string => `translations: [{ languageCode: en, name: "${name}" ${more} }]`
const page = (name: string): string => named(name, `slug: "${name.toLowerCase()}", description: ""`)

/** Writes a handler, a condition or an action with its arguments. */
function operation(code: string, values: Readonly<Record<string, string>> = {}): string {
  const list = Object.entries(values).map(([name, value]) => `{ name: "${name}", value: ${JSON.stringify(value)} }`)
  return `{ code: "${code}", arguments: [${list.join(' ')}] }`
}

/** Sends a request with one field, and throws its error. An `ErrorResult` is an ordinary result, which commits. */
async function send<Data>(url: string, { api, session, channel }: Client, query: string): Promise<Answer<Data>> {
  const response = await fetch(`${url}/${api}`, {
    method: 'POST',
    headers: {
      'content-type': 'application/json',
      ...(session !== undefined && { authorization: `Bearer ${session}` }),
      ...(channel !== undefined && { 'vendure-token': channel }),
    },
    body: JSON.stringify({ query }),
  })
  const { data, errors } = (await response.json()) as { data: Record<string, Data>; errors?: readonly Error[] }
  if (errors !== undefined) throw new Error(errors.map(({ message }) => message).join(' '))
  return { data: Object.values(data)[0] as Data, session: response.headers.get('vendure-auth-token') ?? undefined }
}

/** The steps of one client. */
function actAs(client: Client, steps: Steps, url: string) {
  const mutation = <Data>(field: string): Promise<Answer<Data>> => send(url, client, `mutation { ${field} }`)
  return {
    mutation,
    write: async <Data = Entity>(name: string, field: string): Promise<Data> =>
      (await steps.write(name, () => mutation<Data>(field))).data,
    fail: (name: string, fails: RegExp, field: string) => steps.write(name, () => mutation(field), { fails }),
    read: (name: string, field: string) => steps.read(name, () => send<Entity>(url, client, `{ ${field} }`)),
  }
}

type Actor = ReturnType<typeof actAs>
type Act = (client: Client) => Actor

/**
 * Vendure's guard notes the channel in a session at its first request. Guards run before interceptors, and so outside
 * the transaction. The first request is therefore a read, as in a user interface.
 */
async function logIn(steps: Steps, act: Act, client: Client, username: string, secret: string): Promise<Actor> {
  const name = `${username} in the channel ${client.channel ?? 'default'}`
  const field = `login(username: "${username}", password: "${secret}") { ... on CurrentUser { id } ${problem} }`
  const { session } = await steps.write(`log in as ${name}`, () => act(client).mutation(field))
  const actor = act({ ...client, session })
  await actor.read(`read the profile of ${name}`, 'me { identifier }')
  return actor
}

async function fillCatalog(admin: Actor) {
  const facet = await admin.write(
    'create a facet with values',
    `createFacet(input: { code: "room", isPrivate: false, ${named('Room')}
      values: [{ code: "kitchen", ${named('Kitchen')} }, { code: "garden", ${named('Garden')} }] }) { values { id code } }`,
  )
  const kitchen = facet.values[0]?.id
  const createProduct = (name: string): Promise<Entity> =>
    admin.write(
      `create the product ${name}`,
      `createProduct(input: { facetValueIds: [${kitchen}], ${page(name)} }) { id slug facetValues { code } }`,
    )
  const mug = await createProduct('Mug')
  const pot = await createProduct('Pot')
  const sizes = await admin.write(
    'create an option group',
    `createProductOptionGroup(input: { code: "size", ${named('Size')}
      options: [{ code: "small", ${named('Small')} }, { code: "large", ${named('Large')} }] }) { id options { id code } }`,
  )
  await admin.write(
    'add the option group',
    `addOptionGroupToProduct(productId: ${mug.id}, optionGroupId: ${sizes.id}) { optionGroups { code } }`,
  )
  const newVariant = (product: Entity, sku: string, price: number, option?: Entity): string =>
    `{ productId: ${product.id}, sku: "${sku}", price: ${price}, stockOnHand: 10, trackInventory: TRUE,
       optionIds: [${option?.id ?? ''}], ${named(sku)} }`
  const [small, large] = sizes.options
  const [smallMug, largeMug, teapot] = await admin.write<[Entity, Entity, Entity]>(
    'create three variants',
    `createProductVariants(input: [${newVariant(mug, 'mug-s', 1000, small)} ${newVariant(mug, 'mug-l', 1500, large)}
      ${newVariant(pot, 'pot', 3000)}]) ${variant}`,
  )
  await admin.fail(
    'create a variant whose options are taken',
    /already exists/,
    `createProductVariants(input: [${newVariant(mug, 'mug-x', 1000, small)}]) ${variant}`,
  )
  await admin.write(
    'change a price and the stock',
    `updateProductVariants(input: [{ id: ${largeMug.id}, price: 1400, stockOnHand: 20 }]) ${variant}`,
  )
  await admin.write(
    'translate a product',
    `updateProduct(input: { id: ${mug.id}, translations: [{ languageCode: de, name: "Becher", slug: "becher",
      description: "Waiting for update" }] }) { translations { languageCode name } }`,
  )
  await admin.fail('update a missing product', /No Product/, 'updateProduct(input: { id: 999, enabled: false }) { id }')
  const inKitchen = operation('facet-value-filter', { facetValueIds: `["${kitchen}"]`, containsAny: 'false' })
  const collection = await admin.write(
    'create the first collection',
    `createCollection(input: { filters: [${inKitchen}], ${page('Kitchen')} }) { id breadcrumbs { slug } }`,
  )
  await admin.write(
    'create a nested collection',
    `createCollection(input: { parentId: ${collection.id}, filters: [], ${page('Mugs')} }) { id breadcrumbs { slug } }`,
  )
  return { mug, pot, smallMug, largeMug, teapot }
}

type Catalog = Awaited<ReturnType<typeof fillCatalog>>

async function openSecondChannel(admin: Actor, { mug }: Catalog): Promise<void> {
  const channel = await admin.write(
    'create a second channel',
    `createChannel(input: { code: "britain", token: "britain", defaultLanguageCode: en, defaultCurrencyCode: GBP,
      pricesIncludeTax: true, defaultTaxZoneId: 2, defaultShippingZoneId: 2 }) { ... on Channel { id code } ${problem} }`,
  )
  await admin.write(
    'assign a stock location to the channel',
    `assignStockLocationsToChannel(input: { stockLocationIds: [1], channelId: ${channel.id} }) { name }`,
  )
  await admin.write(
    'assign a product to the channel',
    `assignProductsToChannel(input: { productIds: [${mug.id}], channelId: ${channel.id}, priceFactor: 0.8 })
      { channels { code } }`,
  )
  await admin.write(
    'update the channel',
    `updateChannel(input: { id: ${channel.id}, outOfStockThreshold: 1 }) { ... on Channel { outOfStockThreshold } }`,
  )
}

async function prepareSales(admin: Actor): Promise<void> {
  await admin.write(
    'create a payment method',
    `createPaymentMethod(input: { code: "card", enabled: true, handler: ${operation('card')}, ${named('Card')} }) { id }`,
  )
  const customer = await admin.write(
    'create a customer',
    `createCustomer(input: { firstName: "Ben", lastName: "Brown", emailAddress: "ben@example.com" }
      password: "${password}") { ... on Customer { id user { verified } } ${problem} }`,
  )
  const group = await admin.write(
    'create a customer group',
    `createCustomerGroup(input: { name: "Friends", customerIds: [${customer.id}] }) { id customers { totalItems } }`,
  )
  const createPromotion = (name: string, input: string): Promise<Entity> =>
    admin.write(
      `create a promotion ${name}`,
      `createPromotion(input: { enabled: true, ${named(name)}, ${input} }) { ... on Promotion { id } ${problem} }`,
    )
  await createPromotion(
    'with a coupon',
    `couponCode: "TEN", perCustomerUsageLimit: 1, conditions: []
      actions: [${operation('order_percentage_discount', { discount: '10' })}]`,
  )
  await createPromotion(
    'for the group',
    `conditions: [${operation('customer_group', { customerGroupId: group.id })}], actions: [${operation('free_shipping')}]`,
  )
}

const addItem = ({ id }: Entity, quantity: number): string =>
  `addItemToOrder(productVariantId: ${id}, quantity: ${quantity}) ${order}`

async function checkOut(steps: Steps, act: Act, { smallMug, largeMug, teapot }: Catalog): Promise<Entity> {
  await act({ api: 'shop-api' }).write(
    'register a customer',
    `registerCustomerAccount(input: { emailAddress: "anna@example.com", firstName: "Anna", lastName: "Adler",
      password: "${password}" }) { ... on Success { success } ${problem} }`,
  )
  const anna = await logIn(steps, act, { api: 'shop-api' }, 'anna@example.com', password)
  await anna.write('add an address', `createCustomerAddress(input: { ${address} }) { id country { code } }`)
  await anna.write('begin an order', addItem(teapot, 1))
  await anna.write('add a second item', addItem(smallMug, 2))
  await anna.write('add more than is in stock', addItem(largeMug, 99))
  const { lines } = (await anna.read('read the cart', `activeOrder { ${orderFields} }`)).data
  await anna.write('change a quantity', `adjustOrderLine(orderLineId: ${lines.at(-1)?.id}, quantity: 3) ${order}`)
  await anna.write('apply the coupon', `applyCouponCode(couponCode: "TEN") ${order}`)
  await anna.write('set the address', `setOrderShippingAddress(input: { ${address} }) ${order}`)
  await anna.write('choose the shipping', `setOrderShippingMethod(shippingMethodId: [1]) ${order}`)
  await anna.write('go to the payment', `transitionOrderToState(state: "ArrangingPayment") ${order}`)
  const pay = (isValid: boolean): string =>
    `addPaymentToOrder(input: { method: "card", metadata: { isValid: ${isValid} } }) ${order}`
  await anna.write('pay with a card that is declined', pay(false))
  return anna.write('pay', pay(true))
}

async function fulfil(admin: Actor, { id, lines, payments }: Entity): Promise<void> {
  const payment = payments.find(({ state }) => state === 'Authorized')?.id
  await admin.write('settle the payment', `settlePayment(id: ${payment}) { ... on Payment { state } ${problem} }`)
  const [returned, ...shipped] = lines.map((line) => `{ orderLineId: ${line.id}, quantity: ${line.quantity} }`)
  await admin.write('cancel a line', `cancelOrder(input: { orderId: ${id}, lines: [${returned}] }) ${order}`)
  await admin.write(
    'refund a part',
    `refundOrder(input: { paymentId: ${payment}, amount: 500, reason: "Broken" }) { ... on Refund { state total } ${problem} }`,
  )
  const fulfillment = `{ ... on Fulfillment { id state } ${problem} }`
  const parcel = await admin.write(
    'fulfil the order',
    `addFulfillmentToOrder(input: { lines: [${shipped.join(' ')}]
      handler: ${operation('manual-fulfillment', { method: 'Post', trackingCode: '1' })} }) ${fulfillment}`,
  )
  await admin.write(
    'ship the parcel',
    `transitionFulfillmentToState(id: ${parcel.id}, state: "Shipped") ${fulfillment}`,
  )
  await admin.write('add a note', `addNoteToOrder(input: { id: ${id}, note: "Fragile", isPublic: true }) { state }`)
  await admin.read(
    'read the order with its history',
    `order(id: ${id}) { ${orderFields} history(options: { sort: { createdAt: ASC, id: ASC } }) { items { type data } } }`,
  )
}

async function shopInBothChannels(steps: Steps, act: Act, { smallMug, largeMug }: Catalog): Promise<void> {
  const { session } = await act({ api: 'shop-api', channel: 'britain' }).read('visit as a guest', 'activeOrder { id }')
  const guest = act({ api: 'shop-api', channel: 'britain', session })
  await guest.write('order in the second channel', addItem(smallMug, 1))
  await guest.write(
    'name the guest',
    `setCustomerForOrder(input: { firstName: "Cleo", lastName: "Clark", emailAddress: "cleo@example.com" }) ${order}`,
  )
  const ben = await logIn(steps, act, { api: 'shop-api' }, 'ben@example.com', password)
  await ben.write('order as a member of the group', addItem(largeMug, 1))
  await ben.write('get free shipping', `setOrderShippingMethod(shippingMethodId: [1]) ${order}`)
  await steps.writeTogether('two customers raise a quantity at the same time', [
    () => guest.mutation(addItem(smallMug, 1)),
    () => ben.mutation(addItem(largeMug, 1)),
  ])
  await guest.read(
    'list the products of the second channel',
    'products(options: { sort: { name: DESC } }) { items { name variants { sku priceWithTax currencyCode } } }',
  )
}

/** These steps come last, because an abort beside a commit leaves a gap in the ids. */
async function overlap({ writeTogether }: Steps, admin: Actor, britishAdmin: Actor, { mug }: Catalog): Promise<void> {
  const inAnyOrder = { randomKeys: /^(?:id|baseId|facetId|facetValueId|customerGroupId)$/ }
  const createFacet = (actor: Actor, code: string) => () =>
    actor.mutation(`createFacet(input: { code: "${code}", isPrivate: false, ${named(code)}
      values: [{ code: "${code}-1", ${named('One')} }] }) { code values { code } }`)
  await writeTogether(
    'create four facets at the same time',
    ['a', 'b', 'c', 'd'].map((code) => createFacet(admin, code)),
    inAnyOrder,
  )
  // Only one of these changes a product, because Vendure adds one job for the products that change within 50 ms.
  await writeTogether(
    'change four different things at the same time',
    [
      () => admin.mutation(`updateProduct(input: { id: ${mug.id}, enabled: false }) { enabled }`),
      createFacet(britishAdmin, 'age'),
      () => admin.mutation('createCustomerGroup(input: { name: "Family" }) { name }'),
      () => admin.mutation('createTag(input: { value: "sale" }) { value }'),
    ],
    inAnyOrder,
  )
}

const scenario: Scenario<string> = {
  application: vendure,
  // Subscribers add their jobs in parallel, each with a copy of the cached session.
  randomKeys: /^(?:session|session\.token|passwordHash|job_record\.id|_session)$/,
  orderedLists: /^(?:items|lines|breadcrumbs)$/,
  acceptedDifferences: [
    {
      step: 'create the first collection',
      difference: refusedIndependentCommit,
      reason:
        'Vendure creates the root collection in a second transaction, so that it survives a rollback, and caches it. ' +
        'A branch cannot commit a part of its work, so Verdict refuses that, as docs/reference/queries.md says.',
    },
  ],

  async play(steps, url) {
    const act: Act = (client) => actAs(client, steps, url)
    const logInAsAdmin = (channel: string): Promise<Actor> =>
      logIn(steps, act, { api: 'admin-api', channel }, administrator.identifier, administrator.password)
    const admin = await logInAsAdmin('default')
    const catalog = await fillCatalog(admin)
    await openSecondChannel(admin, catalog)
    const britishAdmin = await logInAsAdmin('britain')
    await britishAdmin.write('create a product in the channel', `createProduct(input: { ${page('Kettle')} }) { id }`)
    await prepareSales(admin)
    await fulfil(admin, await checkOut(steps, act, catalog))
    await shopInBothChannels(steps, act, catalog)
    await admin.write('delete a product', `deleteProduct(id: ${catalog.pot.id}) { result }`)
    // Vendure sorts the lines of a single order, but not those in a list of orders.
    await admin.read(
      'list the orders',
      'orders(options: { sort: { createdAt: DESC } }) { items { id state totalWithTax unsortedLines: lines { id } } }',
    )
    await overlap(steps, admin, britishAdmin, catalog)
  },
}

export default scenario
