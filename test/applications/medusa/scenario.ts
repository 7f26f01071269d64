// A merchant sets up a shop, and a customer's cart becomes an order that is paid, fulfilled and partly refunded.

import { installed } from '../harness/installed.ts'
import type { Scenario, Steps } from '../harness/scenario.ts'
import { type Container, medusa } from './application.ts'

/** The fields of results that later steps use. */
interface Entity {
  readonly id: string
  readonly title: string
  readonly quantity: number
  readonly metadata: object | null
  readonly variants: readonly Entity[]
  readonly items: readonly Entity[]
  readonly service_zones: readonly [Entity]
  readonly payment_collections: readonly [{ readonly payments: readonly [Entity] }]
}

type Workflow = (container: Container) => { run(options: object): Promise<{ readonly result: unknown }> }

function shorthands({ write }: Steps, container: Container) {
  const workflows = installed<Record<string, Workflow>>('@medusajs/medusa/core-flows')

  async function run<Result = Entity>(name: string, input: object): Promise<Result> {
    const workflow = workflows[`${name}Workflow`]
    if (workflow === undefined) throw new Error(`Medusa has no workflow ${name}.`)
    return (await workflow(container).run({ input })).result as Result
  }

  /** Calls a method of a module. */
  function call<Result = Entity>(module: string, method: string, ...args: readonly unknown[]): Promise<Result> {
    const service = container.resolve<Record<string, () => Promise<Result>>>(module)
    return Reflect.apply(service[method] as () => Promise<Result>, service, args)
  }

  async function find(entity: string, fields: readonly string[], filters?: object): Promise<[Entity, ...Entity[]]> {
    return (await call<{ readonly data: [Entity] }>('query', 'graph', { entity, fields, filters })).data
  }

  return {
    run,
    call,
    find,
    /** A step that runs one workflow. */
    step: <Result = Entity>(name: string, workflow: string, input: object) =>
      write(name, () => run<Result>(workflow, input)),
    fail: (name: string, fails: RegExp, workflow: string, input: object) =>
      write(name, () => run(workflow, input), { fails }),
  }
}

type Medusa = Steps & ReturnType<typeof shorthands>

const euros = (amount: number): object[] => [{ currency_code: 'eur', amount }]

function variantId({ variants }: Entity, size: string): string | undefined {
  return variants.find(({ title }) => title === size)?.id
}

async function setUpShop({ write, step, fail, call }: Medusa) {
  const [channel] = await step<[Entity]>('create a sales channel', 'createSalesChannels', {
    salesChannelsData: [{ name: 'Web' }],
  })
  const [region] = await step<[Entity]>('create a region', 'createRegions', {
    regions: [
      { name: 'Europe', currency_code: 'eur', countries: ['de', 'fr'], payment_providers: ['pp_system_default'] },
    ],
  })
  await fail('create a region whose last step fails, and is compensated', /pp_unknown/, 'createRegions', {
    regions: [{ name: 'Nordic', currency_code: 'sek', countries: ['se'], payment_providers: ['pp_unknown'] }],
  })
  await step('create a tax region', 'createTaxRegions', [
    { country_code: 'de', provider_id: 'tp_system', default_tax_rate: { name: 'VAT', code: 'vat', rate: 19 } },
  ])
  const [location] = await step<[Entity]>('create a stock location', 'createStockLocations', {
    locations: [{ name: 'Store', address: { address_1: 'Main Street 1', country_code: 'de' } }],
  })
  const delivery = await write('create nested entities in a module', () =>
    call('fulfillment', 'createFulfillmentSets', {
      name: 'Delivery',
      type: 'shipping',
      service_zones: [{ name: 'Germany', geo_zones: [{ type: 'country', country_code: 'de' }] }],
    }),
  )
  const stock_location = { stock_location_id: location.id }
  await write('link two modules', () =>
    call('link', 'create', [
      { stock_location, fulfillment: { fulfillment_set_id: delivery.id } },
      { stock_location, fulfillment: { fulfillment_provider_id: 'manual_manual' } },
    ]),
  )
  await step('link the channel', 'linkSalesChannelsToStockLocation', { id: location.id, add: [channel.id] })
  const [profile] = await step<[Entity]>('create a shipping profile', 'createShippingProfiles', {
    data: [{ name: 'Parcels', type: 'default' }],
  })
  const [post] = await step<[Entity]>('create a shipping option', 'createShippingOptions', [
    {
      name: 'Post',
      price_type: 'flat',
      provider_id: 'manual_manual',
      service_zone_id: delivery.service_zones[0].id,
      shipping_profile_id: profile.id,
      type: { label: 'Post', description: 'By post', code: 'post' },
      prices: euros(4),
    },
  ])
  return { channel, region, location, profile, post }
}

type Shop = Awaited<ReturnType<typeof setUpShop>>

async function fillCatalog({ step, fail, find }: Medusa, { channel, location, profile }: Shop) {
  const [category] = await step<[Entity]>('create a category', 'createProductCategories', {
    product_categories: [{ name: 'Kitchen', is_active: true }],
  })
  const variant = (title: string, size: string, price: number): object => ({
    title: size,
    sku: `${title}-${size}`,
    options: { Size: size },
    prices: euros(price),
  })
  const product = (title: string): object => ({
    title,
    status: 'published',
    shipping_profile_id: profile.id,
    category_ids: [category.id],
    sales_channels: [{ id: channel.id }],
    images: [{ url: `/${title}-side.png` }, { url: `/${title}-front.png` }],
    options: [{ title: 'Size', values: ['S', 'M', 'L'] }],
    variants: [variant(title, 'S', 10), variant(title, 'M', 12)],
  })
  const [mug, cup] = await step<[Entity, Entity]>('create two products', 'createProducts', {
    products: [product('mug'), product('cup')],
  })
  await step('update a product', 'updateProducts', { products: [{ id: mug.id, metadata: { colour: 'blue' } }] })
  await step('create, update and delete variants', 'batchProductVariants', {
    create: [{ product_id: cup.id, ...variant('cup', 'L', 14) }],
    update: [{ id: variantId(cup, 'S'), prices: euros(9) }],
    delete: [variantId(cup, 'M')],
  })
  const items = await find('inventory_item', ['id'])
  await step('create a price list', 'createPriceLists', {
    price_lists_data: [
      {
        title: 'Sale',
        description: 'Cheaper mugs',
        status: 'active',
        prices: [{ variant_id: variantId(mug, 'S'), currency_code: 'eur', amount: 8 }],
      },
    ],
  })
  await step('stock the items', 'createInventoryLevels', {
    inventory_levels: items.map(({ id }) => ({
      inventory_item_id: id,
      location_id: location.id,
      stocked_quantity: 10,
    })),
  })
  await fail('create a product without options', /options/, 'createProducts', { products: [{ title: 'bare' }] })
  await fail('repeat a unique handle', /already exists/, 'createProducts', { products: [product('mug')] })
  return { mug, cup }
}

type Catalog = Awaited<ReturnType<typeof fillCatalog>>

async function addPeople({ write, run, step, call, find }: Medusa): Promise<Entity> {
  const email = 'anna@example.com'
  const [customer] = await write(
    'create a customer, whom a subscriber welcomes',
    () => run<[Entity]>('createCustomers', { customersData: [{ email, first_name: 'Anna', has_account: true }] }),
    { until: async () => (await find('customer', ['metadata'], { email })).some(({ metadata }) => metadata !== null) },
  )
  const [group] = await step<[Entity]>('create a group', 'createCustomerGroups', {
    customersData: [{ name: 'Friends' }],
  })
  await step('add the customer to the group', 'linkCustomersToCustomerGroup', { id: group.id, add: [customer.id] })
  await step('add an address', 'createCustomerAddresses', {
    addresses: [{ customer_id: customer.id, address_1: 'Side Street 2', is_default_shipping: true }],
  })
  await step('create an API key', 'createApiKeys', {
    api_keys: [{ title: 'Web', type: 'publishable', created_by: '' }],
  })
  const body = { email: 'admin@example.com', password: 'a-long-password' }
  const { authIdentity } = await write('register a login', () =>
    call<{ readonly authIdentity: Entity }>('auth', 'register', 'emailpass', { body }),
  )
  await step('create a user', 'createUserAccount', { authIdentityId: authIdentity.id, userData: { email: body.email } })
  return customer
}

function newCart({ region, channel }: Shop, { mug }: Catalog, customer: Entity): object {
  return {
    region_id: region.id,
    sales_channel_id: channel.id,
    customer_id: customer.id,
    shipping_address: { address_1: 'Side Street 2', country_code: 'de' },
    items: [{ variant_id: variantId(mug, 'S'), quantity: 2 }],
  }
}

async function checkOut({ step, fail }: Medusa, cart: Entity, { post }: Shop, { mug, cup }: Catalog): Promise<Entity> {
  const cart_id = cart.id
  const application_method = { type: 'percentage', target_type: 'order', value: 10, currency_code: 'eur' }
  await step('create a promotion', 'createPromotions', {
    promotionsData: [{ code: 'TEN', type: 'standard', status: 'active', application_method }],
  })
  await step('add to the cart', 'addToCart', { cart_id, items: [{ variant_id: variantId(cup, 'S'), quantity: 1 }] })
  await fail('add more than is in stock', /inventory/, 'addToCart', {
    cart_id,
    items: [{ variant_id: variantId(mug, 'M'), quantity: 99 }],
  })
  await step('apply the promotion', 'updateCartPromotions', { cart_id, promo_codes: ['TEN'], action: 'add' })
  await step('choose the shipping', 'addShippingMethodToCart', { cart_id, options: [{ id: post.id }] })
  const collection = await step('create a payment collection', 'createPaymentCollectionForCart', { cart_id })
  await step('begin the payment', 'createPaymentSessions', {
    payment_collection_id: collection.id,
    provider_id: 'pp_system_default',
  })
  return step('complete the cart', 'completeCart', { id: cart_id })
}

async function fulfil({ read, step, find }: Medusa, { id }: Entity): Promise<void> {
  const [order] = await find('order', ['items.*', 'payment_collections.payments.id'], { id })
  const payment_id = order.payment_collections[0].payments[0].id
  await step('capture the payment', 'capturePayment', { payment_id })
  await step('fulfil the order', 'createOrderFulfillment', {
    order_id: id,
    items: order.items.map((item) => ({ id: item.id, quantity: item.quantity })),
  })
  await step('refund a part', 'refundPayment', { payment_id, amount: 5 })
  await read('read the order', () =>
    find('order', ['total', 'status', 'items.title', 'items.quantity', 'summary.*', 'payment_collections.*'], { id }),
  )
}

const scenario: Scenario<Container> = {
  application: medusa,
  randomKeys: /^(?:password|token|salt|redacted|startedAt|lastAttempt)$/,
  orderedLists: /^(?:sorted|images)$/,
  acceptedDifferences: [
    {
      step: 'create a region whose last step fails, and is compensated',
      difference: /^only without Verdict: \w+ region_country /,
      reason: 'The compensation leaves a new updated_at in the row of the country. The abort leaves the row as it was.',
    },
  ],

  async play(steps, container) {
    const api = { ...steps, ...shorthands(steps, container) }
    const { write, writeTogether, read, run, step, call } = api
    const shop = await setUpShop(api)
    const catalog = await fillCatalog(api, shop)
    const customer = await addPeople(api)
    const createCart = () => run('createCart', newCart(shop, catalog, customer))
    await fulfil(api, await checkOut(api, await write('create a cart', createCart), shop, catalog))
    await read('list the variants from the newest', async () => ({
      sorted: await call('product', 'listProductVariants', {}, { order: { created_at: 'DESC', sku: 'ASC' } }),
    }))
    await step('delete a product', 'deleteProducts', { ids: [catalog.cup.id] })
    await write('run three workflows in parallel', () =>
      Promise.all(['a', 'b', 'c'].map((value) => run('createProductTags', { product_tags: [{ value }] }))),
    )
    await writeTogether('create three carts at the same time', [createCart, createCart, createCart])
    await writeTogether('run four different workflows at the same time', [
      () => run('updateProducts', { products: [{ id: catalog.mug.id, metadata: { colour: 'red' } }] }),
      () => run('createCustomerGroups', { customersData: [{ name: 'Family' }] }),
      () => run('createSalesChannels', { salesChannelsData: [{ name: 'Phone' }] }),
      () => run('createStockLocations', { locations: [{ name: 'Depot' }] }),
    ])
  },
}

export default scenario
