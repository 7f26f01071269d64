import type pg from 'pg'

type Callback = (error?: Error | null) => void

/**
 * A copy of `pg` for a library that makes connections by itself: its class `Client` gives this client, which is
 * connected already. So the library sets up the session as it does with its own.
 */
export function withConnected<Driver extends object>(driver: Driver, client: pg.Client): Driver {
  const connect = (callback?: Callback): unknown => (callback ? callback(null) : Promise.resolve())
  const connected = new Proxy(client, {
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
