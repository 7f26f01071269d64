// An app stores objects, users log in, cloud code runs, and the schema changes.

import type { JsonClient } from '../harness/json-api.ts'
import type { Scenario, Steps, Work } from '../harness/scenario.ts'
import { clientOf, masterOf, parse } from './application.ts'

interface Saved {
  readonly objectId: string
}

type BatchItem = readonly [method: string, path: string, body: object]

const pointer = (className: string, { objectId }: Saved): object => ({ __type: 'Pointer', className, objectId })
const increment = (amount: number): object => ({ __op: 'Increment', amount })
const newTag = (name: unknown): BatchItem => ['POST', 'classes/Tag', { name }]

function batch({ post }: JsonClient, items: readonly BatchItem[], transaction = false) {
  const requests = items.map(([method, path, body]) => ({ method, path: `/parse/${path}`, body }))
  return post<readonly { readonly success: Saved }[]>('batch', { transaction, requests })
}

/** Returns the path of an article. */
async function storeObjects({ write }: Steps, master: JsonClient): Promise<string> {
  const { post, put, remove } = master
  const anna = await write('create an object', () => post<Saved>('classes/Author', { name: 'Anna' }))
  const values = { title: 'First', views: 0, words: ['a'], extra: { a: 1 }, author: pointer('Author', anna) }
  const { objectId } = await write('create an object with a pointer', () => post<Saved>('classes/Article', values))
  const article = `classes/Article/${objectId}`
  const created = await write('create in a batch', () => batch(master, ['red', 'blue', 'green'].map(newTag)))
  const tags = created.map(({ success }) => pointer('Tag', success))
  await write('update with operators', () =>
    put(article, { views: increment(2), words: { __op: 'AddUnique', objects: ['a', 'b'] }, 'extra.b': 2 }),
  )
  const relate = (__op: string, objects: readonly object[]) => put(article, { tags: { __op, objects } })
  await write('add to a relation', () => relate('AddRelation', tags.slice(0, 2)))
  await write('add to a relation again', () => relate('AddRelation', tags))
  await write('remove from a relation', () => relate('RemoveRelation', tags.slice(0, 1)))
  await write('send an atomic batch', () =>
    batch(master, [newTag('black'), ['PUT', article, { title: 'Edited' }]], true),
  )
  await write('send an atomic batch whose hook writes', () =>
    batch(master, [newTag('white'), ['POST', 'classes/Order', { title: 'cup' }]], true),
  )
  await write('send a batch with an invalid item', () =>
    batch(master, [newTag('pink'), ['POST', 'classes/Author', {}]]),
  )
  await write('send an atomic batch with an invalid item', () => batch(master, [newTag('lost'), newTag(5)], true), {
    fails: /^500 /,
  })
  await write('omit a required field', () => post('classes/Author', {}), { fails: /name is required/ })
  await write('delete an object', () => remove(`classes/Tag/${created[0]?.success.objectId}`))
  return article
}

async function manageUsers({ write }: Steps, master: JsonClient, url: string): Promise<void> {
  const guest = clientOf(url)
  const username = 'writer'
  const signUp = () => guest.post<Saved>('users', { username, password: 'a-password', email: 'writer@example.com' })
  const logIn = (password: string) => guest.post<{ readonly sessionToken: string }>('login', { username, password })
  async function beginSession(name: string, password: string): Promise<JsonClient> {
    const { sessionToken } = await write(name, () => logIn(password))
    return clientOf(url, { 'x-parse-session-token': sessionToken })
  }
  const user = await write('sign up', signUp)
  await write('sign up with a name that is taken', signUp, { fails: /already exists/ })
  const writer = await beginSession('log in', 'a-password')
  await write('log in with a wrong password', () => logIn('wrong'), { fails: /Invalid username\/password/ })
  const users = { __op: 'AddRelation', objects: [pointer('_User', user)] }
  await write('create a role', () => master.post('roles', { name: 'Writer', ACL: { '*': { read: true } }, users }))
  await write('create an object for that role', () =>
    writer.post('classes/Article', { title: 'Private', ACL: { 'role:Writer': { read: true, write: true } } }),
  )
  await write('change the password', () => master.put(`users/${user.objectId}`, { password: 'a-new-one' }))
  const again = await beginSession('log in with the new password', 'a-new-one')
  await write('log out', () => again.post('logout', {}))
}

async function runCloudCode({ write }: Steps, { post }: JsonClient): Promise<void> {
  await write('a hook writes before a save', () => post('classes/Order', { title: 'mug' }))
  await write('a hook throws after its write', () => post('classes/Order', { title: 'forbidden' }), {
    fails: /refuses/,
  })
  await write('a hook writes after a save', () => post('classes/Invoice', { title: 'mug' }))
  await write('a function saves two objects', () => post('functions/transfer', { amount: 10 }))
  await write('a function saves them atomically', () => post('functions/transfer', { amount: 10, transaction: true }))
  await write('a function catches an error', () => post('functions/claim', { username: 'writer' }))
  await write('start a job', () => post('jobs/tidy', {}))
}

async function overlap({ write, writeTogether, read }: Steps, master: JsonClient, article: string): Promise<void> {
  const { get, post, put } = master
  await write('send three requests at once in one transaction', () =>
    Promise.all(['A', 'B', 'C'].map((name) => post('classes/Tag', { name }))),
  )
  await writeTogether(
    'create four articles at the same time',
    ['D', 'E', 'F', 'G'].map((title) => () => post('classes/Article', { title })),
  )
  const view = () => put(article, { views: increment(1) })
  await writeTogether('update one row three times at the same time', [view, view, view])
  await writeTogether('run hooks, a function and a batch at the same time', [
    () => post('classes/Order', { title: 'pot' }),
    () => post('classes/Invoice', { title: 'pot' }),
    () => post('functions/transfer', { amount: 5, transaction: true }),
    () => batch(master, ['H', 'I'].map(newTag), true),
  ])
  await read('list the articles', () => get('classes/Article?order=title&keys=title,views,words,extra'))
}

async function changeSchema({ write }: Steps, master: JsonClient, url: string): Promise<void> {
  const { get, post, put, remove } = master
  /** Parse caches the schema of a transaction that later aborts. Listing the classes reloads that cache. */
  const change = (name: string, work: Work<unknown>) => write(name, () => get('schemas').then(work))
  await write('save the configuration', () => put('config', { params: { motto: 'one' } }))
  await write('change the configuration', () => put('config', { params: { motto: 'two' } }))
  await write('query a missing class, and then create an object', async () => [
    await get('classes/Missing'),
    await post('classes/Tag', { name: 'grey' }),
  ])
  await change('register the first device', () =>
    clientOf(url).post('installations', { deviceType: 'android', installationId: 'one', channels: ['news'] }),
  )
  await change('create an object with a new field', () => post('classes/Tag', { name: 'navy', colour: 'blue' }))
  await change('create an object with two new fields', () =>
    post('classes/Author', { name: 'Ben', age: 3, town: 'Ulm' }),
  )
  await change('create an object of a new class', () => post('classes/Note', { text: 'one' }))
  await change('delete a field', () => put('schemas/Tag', { fields: { colour: { __op: 'Delete' } } }))
  await change('delete a class', async () => [await remove('purge/Note'), await remove('schemas/Note')])
  await write('add a field without reloading the schema', () => post('classes/Tag', { name: 'teal', shade: 'dark' }))
}

const scenario: Scenario<string> = {
  application: parse,
  // Ids are ten random characters. The rights of a user contain its id.
  randomKeys:
    /^(?:objectId|sessionToken|_hashed_password|owningId|relatedId|Article\.author|_Session\.(?:user|installationId)|_User\._[rw]perm|value\.ACL)$/,
  orderedLists: /^(?:results|result)$/,
  acceptedDifferences: [
    {
      step: 'send an atomic batch whose hook writes',
      difference: /^refused .*: Error: 500 /,
      reason:
        'The write of the hook commits independently of the open batch. A branch cannot commit a part of its work, ' +
        'so Verdict refuses that, as docs/reference/queries.md says. Parse only logs the reason.',
    },
    {
      step: 'a hook throws after its write',
      difference: /^only without Verdict: added Audit /,
      reason: 'The error response aborts the transaction, with the row that the hook has written before.',
    },
    {
      step: 'add a field without reloading the schema',
      difference: /^refused with nothing written: Error: 500 /,
      followsAbort: true,
      reason: 'The abort removes the column, but Parse still has the field in its cache, and does not add it again.',
    },
  ],

  async play(steps, url) {
    const master = masterOf(url)
    const article = await storeObjects(steps, master)
    await manageUsers(steps, master, url)
    await runCloudCode(steps, master)
    await overlap(steps, master, article)
    await changeSchema(steps, master, url)
  },
}

export default scenario
