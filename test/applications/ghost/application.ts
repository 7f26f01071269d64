// Ghost is a blog platform on Bookshelf, whose promises are Bluebird's. It is called through its admin API.

import { cpSync, mkdtempSync } from 'node:fs'
import type { RequestListener } from 'node:http'
import { resolve } from 'node:path'
import { installed } from '../harness/installed.ts'
import { jsonClient, listen } from '../harness/json-api.ts'
import type { Application, Started, Surroundings } from '../harness/scenario.ts'

export const owner = { email: 'admin@example.com', password: 'Sl1m3r-long-enough' }
/** The address that Ghost writes into its responses. It is the same in all runs, unlike that of the server. */
export const origin = 'http://localhost:2368'

const version = '6.65.0'

const config = {
  url: origin,
  privacy: { useTinfoil: true },
  machinePayments: { x402: { enabled: false } },
  mail: { transport: 'stub' },
  security: { staffDeviceVerification: false },
}

async function start({ databaseUrl }: Surroundings): Promise<Started<string>> {
  const { hostname, port, username, pathname } = new URL(databaseUrl)
  const content = resolve(mkdtempSync('content-'))
  cpSync('../package/content', content, { recursive: true })
  Object.assign(process.env, {
    paths__contentPath: content,
    database__client: 'mysql2',
    database__connection__host: hostname,
    database__connection__port: port,
    database__connection__user: username,
    database__connection__database: pathname.slice(1),
  })
  const { http, url } = await listen()
  const boot = installed<(options: object) => Promise<RequestListener>>('ghost/core/boot')
  http.on('request', await boot({ server: false }))
  return { database: installed('ghost/core/server/data/db/connection'), http, api: `${url}/ghost/api/admin` }
}

/** Its API is the URL of the admin API. */
export const ghost: Application<string> = {
  packages: {},
  unpacked: `ghost@${version}`,
  // This environment switches off the update check, the report to Ghost Explore and the periodic jobs.
  environment: { NODE_ENV: 'test' },
  // Ghost reads its version from the project.
  files: { 'config.test.json': JSON.stringify(config), 'package.json': JSON.stringify({ name: 'ghost', version }) },

  async migrate(surroundings) {
    const { api } = await start(surroundings)
    const setup = [{ ...owner, name: 'Ada', blogTitle: 'Site' }]
    await jsonClient(api, { origin }).post('authentication/setup/', { setup })
  },

  start,
}
