// Medusa is a shop whose modules use MikroORM on one shared Knex. The steps run its workflows and call its modules.

import { installed } from '../harness/installed.ts'
import type { Application } from '../harness/scenario.ts'

/** Medusa's container of modules. */
export interface Container {
  resolve<Module>(name: string): Module
}

interface Command<Result> {
  readonly default: (options: object) => Promise<Result>
}

const version = '2.25.11'

const config = `
module.exports = require('@medusajs/framework/utils').defineConfig({
  admin: { disable: true },
  projectConfig: {
    databaseUrl: process.env.DATABASE_URL,
    databaseDriverOptions: { connection: { ssl: false } },
    http: { storeCors: '', adminCors: '', authCors: '', jwtSecret: 'a-secret', cookieSecret: 'a-secret' },
  },
})`

const welcomeSubscriber = `
exports.config = { event: 'customer.created' }
exports.default = ({ event, container }) =>
  container.resolve('customer').updateCustomers(event.data.id, { metadata: { isWelcomed: true } })`

export const medusa: Application<Container> = {
  packages: {
    '@medusajs/medusa': version,
    '@medusajs/framework': version,
    '@medusajs/cli': version,
    '@medusajs/admin-sdk': version,
  },
  environment: { MEDUSA_DISABLE_TELEMETRY: 'true', LOG_LEVEL: 'warn' },
  files: { 'medusa-config.js': config, 'src/subscribers/welcome.js': welcomeSubscriber },

  async migrate() {
    const migrate = installed<Command<void>>('@medusajs/medusa/commands/db/migrate').default
    await migrate({ directory: process.cwd(), skipScripts: true, executeAllLinks: true })
  },

  async start() {
    const load = installed<Command<{ readonly container: Container }>>('@medusajs/medusa/loaders/index').default
    const { container } = await load({ directory: process.cwd(), expressApp: installed<() => object>('express')() })
    return { database: container.resolve('__pg_connection__'), api: container }
  },
}
