// Payload is a content management system on Drizzle. The steps use its Local API, so it needs no admin panel.

import { installed } from '../harness/installed.ts'
import type { Application } from '../harness/scenario.ts'

export interface Document {
  readonly id: number
  readonly title: string
}

export interface Page {
  readonly docs: readonly Document[]
  readonly totalDocs: number
}

export interface BulkResult {
  readonly errors: readonly { readonly message: string }[]
}

/** The part of the Local API that the hooks and the steps use. */
export interface Payload {
  create(options: object): Promise<Document>
  update(options: { readonly where: object; readonly [option: string]: unknown }): Promise<BulkResult>
  update(options: object): Promise<Document>
  delete(options: { readonly where: object; readonly [option: string]: unknown }): Promise<BulkResult>
  delete(options: object): Promise<Document>
  duplicate(options: object): Promise<Document>
  find(options: object): Promise<Page>
  count(options: object): Promise<Pick<Page, 'totalDocs'>>
  findVersions(options: object): Promise<Page>
  restoreVersion(options: object): Promise<Document>
  findGlobal(options: object): Promise<Document>
  updateGlobal(options: object): Promise<Document>
  login(options: object): Promise<object>
  forgotPassword(options: object): Promise<string>
  resetPassword(options: object): Promise<object>
  readonly jobs: { queue(options: object): Promise<object>; run(options: object): Promise<object> }
  readonly db: {
    readonly pool: object
    beginTransaction(): Promise<string>
    commitTransaction(id: string): Promise<void>
  }
}

/** An operation that receives the request joins Payload's transaction. One that does not uses the pool. */
interface Request {
  readonly payload: Payload
  readonly user?: { readonly role: string }
}

type Hook = (change: { readonly data: Document; readonly req: Request }) => unknown

const text = (name: string, more?: object): object => ({ name, type: 'text', ...more })

function relation(name: string, relationTo: string | readonly string[], more?: object): object {
  return { name, type: 'relationship', relationTo, ...more }
}

function audit(payload: Payload, note: string, req?: Request): Promise<Document> {
  return payload.create({ collection: 'audit', data: { note }, ...(req && { req }) })
}

function withHook(slug: string, when: 'beforeChange' | 'afterChange', hook: Hook): object {
  return { slug, fields: [text('title')], hooks: { [when]: [hook] } }
}

const content = [
  {
    slug: 'users',
    auth: { maxLoginAttempts: 5 },
    fields: [{ name: 'role', type: 'select', options: ['admin', 'writer'] }],
  },
  {
    slug: 'authors',
    access: { create: ({ req }: { readonly req: Request }) => req.user?.role === 'admin' },
    fields: [
      text('name', { required: true }),
      text('handle', { unique: true }),
      { name: 'posts', type: 'join', collection: 'posts', on: 'author' },
    ],
  },
  { slug: 'tags', trash: true, fields: [text('name'), { name: 'isActive', type: 'checkbox', defaultValue: true }] },
  {
    slug: 'posts',
    versions: { drafts: true, maxPerDoc: 3 },
    fields: [
      text('title', { required: true, localized: true }),
      { name: 'views', type: 'number', min: 0, defaultValue: 0 },
      relation('author', 'authors'),
      relation('tags', 'tags', { hasMany: true, filterOptions: { isActive: { equals: true } } }),
      relation('about', ['authors', 'tags']),
      text('keywords', { hasMany: true }),
      {
        name: 'sections',
        type: 'array',
        fields: [text('heading'), { name: 'links', type: 'array', fields: [text('url')] }],
      },
      {
        name: 'layout',
        type: 'blocks',
        blocks: [{ slug: 'quote', fields: [text('words'), relation('by', 'authors')] }],
      },
    ],
  },
  { slug: 'audit', fields: [text('note')] },
]

/** One collection for each usual way in which a hook uses the database. */
const hooked = [
  withHook('orders', 'afterChange', async ({ data, req }) => {
    await audit(req.payload, `order of ${data.title}`, req)
    if (data.title === 'forbidden') throw new Error('The hook refuses this order.')
  }),
  withHook('quotes', 'beforeChange', async ({ data, req }) => {
    const { totalDocs } = await req.payload.count({ collection: 'tags' })
    return { title: `${data.title} ${totalDocs}` }
  }),
  withHook('prices', 'beforeChange', async ({ data, req }) => {
    const { docs } = await req.payload.find({ collection: 'tags', where: { name: { equals: data.title } } })
    if (docs.length === 0) throw new Error('There is no such tag.')
  }),
  withHook('invoices', 'afterChange', async ({ data, req }) => {
    await audit(req.payload, `invoice of ${data.title}`)
  }),
  withHook('visits', 'afterChange', ({ data, req }) => {
    audit(req.payload, `visit of ${data.title}`).catch(console.error)
  }),
  withHook('exports', 'afterChange', async ({ data, req }) => {
    await req.payload.jobs.queue({ task: 'report', input: { about: data.title }, req })
  }),
]

const reportTask = {
  slug: 'report',
  inputSchema: [text('about')],
  async handler({ input, req }: { readonly input: { readonly about: string }; readonly req: Request }) {
    await audit(req.payload, `report of ${input.about}`, req)
    return { output: {} }
  },
}

function open(connectionString: string, push: boolean): Promise<Payload> {
  const core = installed<{ buildConfig(config: object): object; getPayload(options: object): Promise<Payload> }>(
    'payload',
  )
  const adapter = installed<{ postgresAdapter(options: object): object }>('@payloadcms/db-postgres')
  const config = core.buildConfig({
    secret: 'a-secret-for-this-test',
    telemetry: false,
    typescript: { autoGenerate: false },
    admin: { disable: true, user: 'users', importMap: { autoGenerate: false } },
    db: adapter.postgresAdapter({ pool: { connectionString }, push }),
    localization: { locales: ['en', 'de'], defaultLocale: 'en' },
    globals: [{ slug: 'site', fields: [text('name'), relation('featured', 'posts')], versions: true }],
    jobs: { tasks: [reportTask] },
    collections: [...content, ...hooked],
  })
  return core.getPayload({ config })
}

export const payload: Application<Payload> = {
  // Payload requires version 16 of graphql.
  packages: { payload: '3.97.0', '@payloadcms/db-postgres': '3.97.0', graphql: '16.16.0' },
  environment: { DISABLE_PAYLOAD_HMR: 'true', PAYLOAD_DISABLE_DEPENDENCY_CHECKER: 'true' },

  async migrate({ databaseUrl }) {
    process.env['NODE_ENV'] = 'development' // in production, Payload does not create tables
    await open(databaseUrl, true)
  },

  async start({ databaseUrl }) {
    const api = await open(databaseUrl, false)
    return { database: api.db.pool, api }
  },
}
