// The owner of a blog writes posts, manages members and changes settings.

import { type JsonClient, jsonClient } from '../harness/json-api.ts'
import type { Scenario, Steps } from '../harness/scenario.ts'
import { ghost, origin, owner } from './application.ts'

/** The fields of responses that the steps use. */
interface Entity {
  readonly id: string
  readonly name: string
  readonly key: string
  readonly updated_at: string
}

/** Ghost sends entities in a list that is named after their kind. */
type Envelope = Readonly<Record<string, readonly Entity[]>>

function shorthands(client: JsonClient) {
  const first = (envelope: Envelope): Entity => Object.values(envelope)[0]?.[0] as Entity
  const find = async (path: string): Promise<Entity> => first(await client.get(path))
  const add = async (kind: string, values: object, query = ''): Promise<Entity> =>
    first(await client.post(`${kind}/${query}`, { [kind]: [values] }))
  const edit = async (kind: string, { id }: Entity, values: object): Promise<Entity> =>
    first(await client.put(`${kind}/${id}/`, { [kind]: [values] }))
  /** An edit of a post must name the version that it changes. */
  const editPost = async (post: Entity, values: object): Promise<Entity> =>
    edit('posts', post, { ...values, updated_at: (await find(`posts/${post.id}/`)).updated_at })
  return { ...client, find, add, edit, editPost }
}

type Admin = ReturnType<typeof shorthands>

async function logIn(url: string, password: string): Promise<{ readonly cookie: string }> {
  const response = await fetch(`${url}/session/`, {
    method: 'POST',
    headers: { origin, 'content-type': 'application/json' },
    body: JSON.stringify({ username: owner.email, password }),
  })
  const text = await response.text() // Ghost stores the session after it has sent the headers
  if (!response.ok) throw new Error(`${response.status} ${text}`)
  return { cookie: response.headers.getSetCookie()[0]?.split(';')[0] ?? '' }
}

async function writePosts({ write, read }: Steps, admin: Admin): Promise<void> {
  const { get, post, put, remove, add, edit, editPost } = admin
  const tag = await write('create a tag', () => add('tags', { name: 'Red' }))
  const first = await write('create a draft', () =>
    add('posts', { title: 'First', html: '<p>Hello</p>' }, '?source=html'),
  )
  const second = await write('create a post with old and new tags', () =>
    add('posts', { title: 'Second', tags: ['Red', 'Blue', 'Green'] }),
  )
  await write('edit a post', () => editPost(first, { title: 'Edited', custom_excerpt: 'Short', meta_title: 'Meta' }))
  await write('edit the tags of a post', () => editPost(second, { tags: ['Green', 'Black'] }))
  await write('publish a post', () => editPost(first, { status: 'published' }))
  await write('create and publish a post', () => add('posts', { title: 'Third', status: 'published', tags: ['Red'] }))
  await write('unpublish a post', () => editPost(first, { status: 'draft' }))
  await write('copy a post', () => post(`posts/${second.id}/copy/`))
  await write('tag posts in bulk', () =>
    put('posts/bulk/?filter=status:draft', { bulk: { action: 'addTag', meta: { tags: [{ name: 'Bulk' }] } } }),
  )
  await write(
    'edit an outdated version',
    () => edit('posts', second, { title: 'Late', updated_at: '2020-01-01T00:00:00.000Z' }),
    { fails: /UPDATE_COLLISION/ },
  )
  await write('delete a post', () => remove(`posts/${second.id}/`))
  await write('create a page', () => add('pages', { title: 'Imprint', status: 'published' }))
  await write('edit a tag', () => edit('tags', tag, { slug: 'crimson' }))
  await write('delete a tag', () => remove(`tags/${tag.id}/`))
  await read('list the tags', () => get('tags/?include=count.posts'))
}

async function manageMembers({ write }: Steps, { post, put, remove, add, edit }: Admin): Promise<void> {
  const label = await write('create a label', () => add('labels', { name: 'VIP' }))
  const newsletter = await write('create a newsletter', () => add('newsletters', { name: 'Weekly' }))
  const email = 'anna@example.com'
  const anna = await write('create a member', () => add('members', { email, name: 'Anna', labels: ['VIP', 'New'] }))
  await write('repeat the address of a member', () => add('members', { email }), { fails: /already exists/ })
  await write('edit the member', () =>
    edit('members', anna, { email: 'anne@example.com', newsletters: [{ id: newsletter.id }] }),
  )
  const form = new FormData()
  const csv = 'email,name\nben@example.com,Ben\nnot an address,Bad\ncleo@example.com,Cleo\n'
  form.append('membersfile', new Blob([csv], { type: 'text/csv' }), 'members.csv')
  // The label of an import has the time in its name.
  await write('import members', () => post('members/upload/', form), {
    randomKeys: /^(?:labels|import_label)\.(?:name|slug)$/,
  })
  await write('label members in bulk', () =>
    put('members/bulk/?all=true', { bulk: { action: 'addLabel', meta: { label: { id: label.id } } } }),
  )
  await write('delete the member', () => remove(`members/${anna.id}/`))
}

async function administer({ write }: Steps, { get, put, remove, find, add, edit }: Admin): Promise<void> {
  async function set(key: string, value: string): Promise<Entity | undefined> {
    const { settings } = await put<Envelope>('settings/', { settings: [{ key, value }] })
    return settings?.find((setting) => setting.key === key)
  }
  await write('change the title', () => set('title', 'Another site'))
  await write('change the time zone', () => set('timezone', 'Europe/Berlin'))
  const robot = await write('create an integration', () => add('integrations', { name: 'Robot' }, '?include=api_keys'))
  await write('delete the integration', () => remove(`integrations/${robot.id}/`))
  const author = (await get<Envelope>('roles/'))['roles']?.find(({ name }) => name === 'Author')
  await write('invite an author', () => add('invites', { email: 'writer@example.com', role_id: author?.id }))
  await write('edit the profile', async () => edit('users', await find('users/me/'), { bio: 'Writes' }))
}

async function overlap({ write, writeTogether, read }: Steps, { get, add }: Admin): Promise<void> {
  await write('send three requests at once in one transaction', () =>
    Promise.all(['A', 'B', 'C'].map((name) => add('tags', { name }))),
  )
  await writeTogether(
    'create four posts at the same time',
    ['D', 'E', 'F', 'G'].map((title) => () => add('posts', { title })),
  )
  await writeTogether('create four different things at the same time', [
    () => add('posts', { title: 'H', status: 'published', tags: ['Blue'] }),
    () => add('members', { email: 'dora@example.com', labels: ['VIP'] }),
    () => add('tags', { name: 'White' }),
    () => add('labels', { name: 'Late' }),
  ])
  await read('list the posts', () => get('posts/?limit=100'))
  await read('read the site', () => get('site/'))
}

/** These steps come last, because each post lists the tiers from a cache that an abort leaves wrong. */
async function sellTiers({ write, read }: Steps, { get, find, add, edit }: Admin): Promise<void> {
  const dora = await find('members/?search=dora')
  const prices = { currency: 'usd', monthly_price: 500, yearly_price: 5000 }
  const tier = await write('create a tier', () => add('tiers', { name: 'Gold', ...prices, benefits: ['One', 'Two'] }))
  await write('edit the tier', () => edit('tiers', tier, { name: 'Golden', benefits: ['Three'] }))
  await write('give a member a tier', () => edit('members', dora, { tiers: [{ id: tier.id }] }))
  const discount = { cadence: 'year', duration: 'once', type: 'percent', amount: 10 }
  await write('create an offer', () =>
    add('offers', { name: 'Spring', code: 'spring', ...discount, tier: { id: tier.id } }),
  )
  await read('list the tiers', () => get('tiers/'))
}

const scenario: Scenario<string> = {
  application: ghost,
  randomKeys:
    /^(?:cookie|expires|secret|token|session_id|session_data|created_at_ts|unsubscribe_url|brute\.(?:key|firstRequest|lastRequest|lifetime))$/,
  orderedLists: /^tags$/,
  acceptedDifferences: [
    {
      step: 'log in with a wrong password',
      difference: /^only without Verdict: \w+ brute /,
      reason: 'Ghost counts the attempt and then responds with an error, which aborts the transaction with that count.',
    },
    {
      step: 'list the tiers',
      difference: /^response: .*"total":4.* instead of .*"total":3/,
      followsAbort: true,
      reason: 'Ghost keeps its tiers in memory, including the tier whose transaction has aborted.',
    },
  ],

  async play(steps, url) {
    const { cookie } = await steps.write('log in', () => logIn(url, owner.password))
    const admin = shorthands(jsonClient(url, { origin, cookie }))
    await steps.read('read the profile', () => admin.find('users/me/'))
    await writePosts(steps, admin)
    await manageMembers(steps, admin)
    await administer(steps, admin)
    await steps.write('log in with a wrong password', () => logIn(url, 'a-wrong-password'), { fails: /incorrect/ })
    await overlap(steps, admin)
    await sellTiers(steps, admin)
  },
}

export default scenario
