// Editors write a blog with versions and locales, users log in, and hooks and jobs use the database.

import { refusedIndependentCommit } from '../harness/comparison.ts'
import type { Scenario, Steps } from '../harness/scenario.ts'
import { payload as application, type BulkResult, type Document, type Payload } from './application.ts'

/** Rows that are created in parallel get their ids in any order. */
const inAnyOrder = { randomKeys: /^id$|_id$/ }

/** A bulk operation reports its failures in its result. */
async function throwFailures(operation: Promise<BulkResult>): Promise<BulkResult> {
  const result = await operation
  if (result.errors.length > 0) throw new Error(result.errors.map(({ message }) => message).join(' '))
  return result
}

function shorthands(payload: Payload) {
  return {
    create: (collection: string, data: object, more?: object) => payload.create({ collection, data, ...more }),
    update: (collection: string, { id }: Pick<Document, 'id'>, data: object, more?: object) =>
      payload.update({ collection, id, data, ...more }),
  }
}

async function editContent({ write, read }: Steps, payload: Payload) {
  const { create, update } = shorthands(payload)
  const anna = await write('create an author', () => create('authors', { name: 'Anna', handle: 'anna' }))
  const { red, blue, inactive } = await write('create three tags in a row', async () => ({
    red: await create('tags', { name: 'red' }),
    blue: await create('tags', { name: 'blue' }),
    inactive: await create('tags', { name: 'old', isActive: false }),
  }))
  const post = await write('create a post with relations', () =>
    create('posts', {
      title: 'First',
      author: anna.id,
      tags: [blue.id, red.id],
      about: { relationTo: 'tags', value: red.id },
      _status: 'published',
    }),
  )
  const nested = await write('create a post with nested arrays', () =>
    create('posts', {
      title: 'Nested',
      keywords: ['b', 'a'],
      sections: [{ heading: 'One', links: [{ url: '/b' }, { url: '/a' }] }],
      layout: [{ blockType: 'quote', words: 'Hello', by: anna.id }],
    }),
  )
  await write('update relations', () =>
    update('posts', post, { tags: [blue.id], about: { relationTo: 'authors', value: anna.id } }),
  )
  await write('update nested arrays', () =>
    update('posts', nested, { sections: [{ heading: 'Two', links: [{ url: '/c' }] }], layout: [] }),
  )
  await write('translate a post', () => update('posts', post, { title: 'Erster' }, { locale: 'de' }))
  await write('save a draft', () => update('posts', post, { title: 'First, as a draft' }, { draft: true }))
  await write('publish the draft', () => update('posts', post, { _status: 'published' }))
  const versions = await read('list the versions', () =>
    payload.findVersions({ collection: 'posts', where: { parent: { equals: post.id } }, depth: 0 }),
  )
  await write('restore a version', () => payload.restoreVersion({ collection: 'posts', id: versions.docs.at(-1)?.id }))
  const copy = await write('duplicate a post', () => payload.duplicate({ collection: 'posts', id: nested.id }))
  await write('update a global', () =>
    payload.updateGlobal({ slug: 'site', data: { name: 'Blog', featured: post.id } }),
  )
  await write('move a tag to the trash', () => update('tags', red, { deletedAt: new Date().toISOString() }))
  await write('delete a post', () => payload.delete({ collection: 'posts', id: copy.id }))
  await read('list the posts', () => payload.find({ collection: 'posts', depth: 2, locale: 'all' }))
  return { anna, blue, inactive }
}

type Content = Awaited<ReturnType<typeof editContent>>

async function makeMistakes({ write }: Steps, payload: Payload, { anna, inactive }: Content): Promise<void> {
  const { create, update } = shorthands(payload)
  const invalid = { fails: /field is invalid/ }
  const withInactiveTag = () => create('posts', { title: 'Old', tags: [inactive.id], _status: 'published' })
  const withTakenHandle = () => create('authors', { name: 'Other', handle: 'anna' })
  await write('give an invalid number', () => create('posts', { title: 'A', views: -1, _status: 'published' }), invalid)
  await write('give an invalid relation', withInactiveTag, invalid)
  await write('repeat a unique value', withTakenHandle, invalid)
  await write('update a missing author', () => update('authors', { id: 9999 }, { name: 'Ben' }), { fails: /Not Found/ })
  await write('catch the error of a unique value', () =>
    withTakenHandle().catch(() => update('authors', anna, { name: 'Anne' })),
  )
  await write('catch the error of an invalid relation', () =>
    withInactiveTag().catch((error: Error) => create('audit', { note: error.message })),
  )
}

async function manageUsers({ write }: Steps, payload: Payload): Promise<void> {
  const { create, update } = shorthands(payload)
  const email = 'writer@example.com'
  const logIn = (password: string) => payload.login({ collection: 'users', data: { email, password } })
  const createAuthorAs = (user: Document) => create('authors', { name: 'Ben' }, { user, overrideAccess: false })
  const writer = await write('create a user', () => create('users', { email, password: 'a-password', role: 'writer' }))
  await write('log in', () => logIn('a-password'))
  await write('log in with a wrong password', () => logIn('wrong'), { fails: /incorrect/ })
  await write('create an author without the right', () => createAuthorAs(writer), { fails: /not allowed/ })
  const admin = await write('change the role', () => update('users', writer, { role: 'admin' }))
  await write('create an author with the right', () => createAuthorAs(admin))
  await write('reset the password', async () => {
    const token = await payload.forgotPassword({ collection: 'users', data: { email }, disableEmail: true })
    return payload.resetPassword({ collection: 'users', data: { token, password: 'a-new-one' }, overrideAccess: true })
  })
}

async function runHooks({ write }: Steps, payload: Payload): Promise<void> {
  const { create } = shorthands(payload)
  const unknownPrice = () => create('prices', { title: 'unknown' })
  await write('a hook writes in the same transaction', () => create('orders', { title: 'mug' }))
  await write('a hook throws after its write', () => create('orders', { title: 'forbidden' }), { fails: /refuses/ })
  await write('a hook reads through the pool', () => create('quotes', { title: 'mug' }))
  await write('a hook throws after a read through the pool', unknownPrice, { fails: /no such tag/ })
  await write('catch the error of that hook', () =>
    unknownPrice().catch((error: Error) => create('audit', { note: error.message })),
  )
  await write('a hook waits for a second transaction', () => create('invoices', { title: 'mug' }))
  await write('a hook writes in the background', () => create('visits', { title: 'home' }))
  await write('a hook queues a job', () => create('exports', { title: 'sales' }))
  await write('run the jobs', () => payload.jobs.run({ silent: true }))
}

async function workInParallel(steps: Steps, payload: Payload, { anna, blue }: Content): Promise<void> {
  const { write, writeTogether } = steps
  const { create, update } = shorthands(payload)
  const createPost = (title: string) =>
    create('posts', { title, author: anna.id, tags: [blue.id], _status: 'published' }, { depth: 0 })
  await write('create two tags in an explicit transaction', async () => {
    const req = { transactionID: await payload.db.beginTransaction() }
    const tags = [await create('tags', { name: 'one' }, { req }), await create('tags', { name: 'two' }, { req })]
    await payload.db.commitTransaction(req.transactionID)
    return tags
  })
  await write('delete in bulk', () =>
    throwFailures(payload.delete({ collection: 'tags', where: { name: { in: ['one', 'two'] } } })),
  )
  await write(
    'update in bulk',
    () => throwFailures(payload.update({ collection: 'posts', where: { views: { equals: 0 } }, data: { views: 5 } })),
    inAnyOrder,
  )
  await write('create beside two reads', () =>
    Promise.all([
      create('orders', { title: 'cup' }),
      payload.count({ collection: 'authors' }),
      payload.findGlobal({ slug: 'site', depth: 1 }),
    ]),
  )
  await write('create three posts in parallel', () => Promise.all(['A', 'B', 'C'].map(createPost)), inAnyOrder)
  await writeTogether(
    'four editors create a post at the same time',
    ['D', 'E', 'F', 'G'].map((title) => () => createPost(title)),
    inAnyOrder,
  )
  const rename = () => update('tags', blue, { name: 'navy' })
  await writeTogether('three editors update one tag at the same time', [rename, rename, rename])
  await writeTogether(
    'create with hooks and update a global at the same time',
    [
      () => create('orders', { title: 'pot' }),
      () => create('visits', { title: 'about' }),
      () => create('exports', { title: 'stock' }),
      () => payload.updateGlobal({ slug: 'site', data: { name: 'Journal' }, depth: 0 }),
    ],
    inAnyOrder,
  )
  await steps.read(
    'list the posts by title',
    () => payload.find({ collection: 'posts', sort: '-title', depth: 0, limit: 50 }),
    inAnyOrder,
  )
}

const scenario: Scenario<Payload> = {
  application,
  randomKeys: /^(?:salt|hash|token|exp|reset_password_token|resetPasswordToken)$/,
  orderedLists: /./,
  acceptedDifferences: [
    {
      step: 'log in with a wrong password',
      difference: /^only without Verdict: \w+ users /,
      reason: 'Payload counts the failed login and then throws. The error aborts the transaction, with that count.',
    },
    {
      step: 'a hook waits for a second transaction',
      difference: refusedIndependentCommit,
      reason:
        'Without the request, the write of the hook commits independently of the open transaction. ' +
        'A branch cannot commit a part of its work, so Verdict refuses that, as docs/reference/queries.md says.',
    },
  ],

  async play(steps, payload) {
    const content = await editContent(steps, payload)
    await makeMistakes(steps, payload, content)
    await manageUsers(steps, payload)
    await runHooks(steps, payload)
    await workInParallel(steps, payload, content)
  },
}

export default scenario
