import pg from 'pg'

/** Where and how `pg` connects, after it has read the connection string and the environment. */
export interface Login {
  readonly host: string
  readonly port: number
  readonly user: string | undefined
  readonly password: pg.ClientConfig['password'] | null
  readonly database: string | undefined
  readonly ssl: pg.ClientConfig['ssl']
  /** Settings of the session, as in `-c search_path=shop`. */
  readonly options: string | undefined
}

/** Resolves options as `pg` does. It opens no connection. */
export function loginOf(config: pg.ClientConfig): Login {
  const { host, port, user, password, database, ssl, options }: Login = Reflect.get(
    new pg.Client(config),
    'connectionParameters',
  )
  // pg hides the private key, so that it is not printed. Other libraries copy only visible members.
  const tls = typeof ssl === 'object' && ssl?.key !== undefined ? { ...ssl, key: ssl.key } : ssl
  return { host, port, user, password, database, ssl: tls, options }
}
