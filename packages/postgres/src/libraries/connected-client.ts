import type pg from 'pg'

type Callback = (error: null, client: pg.Client) => void

/**
 * Returns a stand-in for the module `pg`, whose `new Client()` returns the given, already connected client. Knex or
 * Sequelize then sets up Verdict's connection as if it had opened that connection itself.
 */
export function withConnected<Driver extends object>(driver: Driver, client: pg.Client): Driver {
  const connect = (callback?: Callback): unknown => (callback ? callback(null, connected) : Promise.resolve())
  const connected: pg.Client = new Proxy(client, {
    get: (target, name) => (name === 'connect' ? connect : Reflect.get(target, name, target)),
  })
  return withClient(driver, function Client() {
    return connected
  })
}

/** A copy of `pg` with another class `Client`. */
export function withClient<Driver extends object>(driver: Driver, Client: unknown): Driver {
  return Object.create(driver, { Client: { value: Client } }) as Driver
}
