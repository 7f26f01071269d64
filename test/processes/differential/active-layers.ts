import { promisify } from 'node:util'
import type { ActiveLayer } from './programs.ts'

export type Method = (this: unknown, ...call: unknown[]) => unknown

interface Client {
  readonly query: Method
  readonly release: () => void
}

/** Longer than any program. */
const timeoutMs = 20_000
const setTimeLimit = `set statement_timeout = ${timeoutMs}`

/** Wraps a method of a pool of `pg`, or of `mysql2` with callbacks. */
export function addActiveLayer(pool: object, layer: ActiveLayer, isPostgres: boolean): void {
  const wrap = (name: string, wrapper: (method: Method) => Method): void =>
    void Reflect.set(pool, name, wrapper((Reflect.get(pool, name) as Method).bind(pool)))
  if (layer === 'query-timeout') wrap('query', (query) => withTimeout(query, isPostgres))
  else if (layer === 'unawaited-log') wrap('query', withLog)
  else {
    const statements = {
      ping: 'select 1',
      'one-set': isPostgres ? setTimeLimit : "set time_zone = '+00:00'",
      'two-sets': `${setTimeLimit}; set time zone 'UTC'`,
      'reset-all': 'reset all',
    }
    wrap(isPostgres ? 'connect' : 'getConnection', (checkOut) => withStatement(checkOut, statements[layer]))
  }
}

function withTimeout(query: Method, isPostgres: boolean): Method {
  const [text, timeout] = isPostgres ? ['text', 'query_timeout'] : ['sql', 'timeout']
  return (first, ...rest) =>
    query({ ...(typeof first === 'string' ? { [text]: first } : (first as object)), [timeout]: timeoutMs }, ...rest)
}

function withLog(query: Method): Method {
  const log = (): void => void query('insert into log values (1)', () => undefined)
  return (...call) => {
    const callback = call.at(-1)
    if (typeof callback !== 'function') return Promise.resolve(query(...call)).finally(log)
    return query(...call.slice(0, -1), (...reply: unknown[]) => {
      log()
      callback(...reply)
    })
  }
}

function withStatement(checkOut: Method, text: string): Method {
  const prepare = async (): Promise<Client> => {
    const client = (await promisify(checkOut)()) as Client
    try {
      await new Promise((resolve, reject) => {
        client.query(text, (error?: Error) => (error ? reject(error) : resolve(undefined)))
      })
    } catch (error) {
      client.release()
      throw error
    }
    return client
  }
  return (callback) => {
    if (typeof callback !== 'function') return prepare()
    return void prepare().then((client) => callback(undefined, client, client.release), callback as Method)
  }
}
