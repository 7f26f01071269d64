// Parse Server is a backend for apps, on pg-promise. It is called through its REST API, and has no telemetry.

import type { RequestListener } from 'node:http'
import { installed } from '../harness/installed.ts'
import { type JsonClient, jsonClient, listen } from '../harness/json-api.ts'
import type { Application, Started, Surroundings } from '../harness/scenario.ts'

interface ParseServer {
  readonly app: RequestListener
  readonly config: { readonly databaseController: { readonly adapter: { readonly _client: { $pool: object } } } }
  start(): Promise<unknown>
}

interface ParseObject {
  get(key: string): unknown
  increment(key: string, amount: number): void
  save(values: object, options: object): Promise<unknown>
}

type Hook = (request: { readonly object: ParseObject }) => Promise<unknown>

/** The part of the SDK that the cloud code uses. */
interface Sdk {
  readonly Object: {
    new (className: string): ParseObject
    saveAll(objects: readonly ParseObject[], options: object): Promise<ParseObject[]>
  }
  readonly User: new () => ParseObject
  readonly Query: new (
    className: string,
  ) => { ascending(key: string): { find(options: object): Promise<ParseObject[]> } }
  readonly Cloud: {
    beforeSave(className: string, hook: Hook): void
    afterSave(className: string, hook: Hook): void
    define<Params>(name: string, run: (request: { readonly params: Params }) => Promise<unknown>): void
    job(name: string, run: () => Promise<unknown>): void
  }
}

const appId = 'site'
const masterKey = 'a-master-key'
const asMaster = { useMasterKey: true }

const text = { type: 'String' }
const classes = {
  Author: { name: { ...text, required: true } },
  Tag: { name: text },
  Audit: { text },
  Order: { title: text },
  Invoice: { title: text },
  Account: { name: text, balance: { type: 'Number' } },
  Article: {
    title: text,
    views: { type: 'Number' },
    words: { type: 'Array' },
    extra: { type: 'Object' },
    author: { type: 'Pointer', targetClass: 'Author' },
    tags: { type: 'Relation', targetClass: 'Tag' },
  },
}

export function clientOf(url: string, credentials: Readonly<Record<string, string>> = {}): JsonClient {
  return jsonClient(url, { 'x-parse-application-id': appId, ...credentials })
}

export function masterOf(url: string): JsonClient {
  return clientOf(url, { 'x-parse-master-key': masterKey })
}

function cloud(parse: Sdk): void {
  const audit = (note: string) => new parse.Object('Audit').save({ text: note }, asMaster)
  parse.Cloud.beforeSave('Order', async ({ object }) => {
    await audit(`order of ${String(object.get('title'))}`)
    if (object.get('title') === 'forbidden') throw new Error('The hook refuses this order.')
  })
  parse.Cloud.afterSave('Invoice', ({ object }) => audit(`invoice of ${String(object.get('title'))}`))
  parse.Cloud.define<{ amount: number; transaction?: boolean }>('transfer', async ({ params }) => {
    const accounts = await new parse.Query('Account').ascending('name').find(asMaster)
    accounts[0]?.increment('balance', -params.amount)
    accounts[1]?.increment('balance', params.amount)
    const saved = await parse.Object.saveAll(accounts, { ...asMaster, transaction: params.transaction })
    return saved.map((account) => account.get('balance'))
  })
  parse.Cloud.define<{ username: string }>('claim', async ({ params }) => {
    const [{ status }] = await Promise.allSettled([new parse.User().save({ ...params, password: 'secret' }, asMaster)])
    await audit(`claim ${status}`)
    return status
  })
  parse.Cloud.job('tidy', () => audit('job').then(() => 'done'))
}

async function start({ databaseUrl }: Surroundings): Promise<Started<string>> {
  const { http, url } = await listen()
  const server = new (installed<{ ParseServer: new (options: object) => ParseServer }>('parse-server').ParseServer)({
    databaseURI: databaseUrl,
    serverURL: `${url}/parse`,
    appId,
    masterKey,
    maintenanceKey: 'a-maintenance-key',
    masterKeyIps: ['127.0.0.1', '192.0.2.1'], // requests in a transaction arrive from the second address
    allowClientClassCreation: true,
    cloud,
    logsFolder: null,
    logLevel: 'warn',
  })
  await server.start()
  const express = installed<() => { use(path: string, app: RequestListener): RequestListener }>('express')
  http.on('request', express().use('/parse', server.app))
  return { database: server.config.databaseController.adapter._client.$pool, http, api: `${url}/parse` }
}

/** Its API is the URL of the REST API. */
export const parse: Application<string> = {
  packages: { 'parse-server': '9.13.0' },
  environment: {},
  // Parse catches failed statements, such as a query of a class that has no table yet.
  postgresOptions: { statementSavepoints: true },

  async migrate(surroundings) {
    const { api } = await start(surroundings)
    const { post } = masterOf(api)
    for (const [className, fields] of Object.entries(classes)) await post(`schemas/${className}`, { className, fields })
    for (const name of ['a', 'b']) await post('classes/Account', { name, balance: 100 })
    await clientOf(api).post('users', { username: 'first', password: 'a-password' })
  },

  start,
}
