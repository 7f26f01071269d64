// A process that reports what Verdict changes in Node and in the drivers, at each moment that the manual names.
import channels from 'node:diagnostics_channel'
import { builtinModules, createRequire, syncBuiltinESMExports } from 'node:module'
import { PassThrough } from 'node:stream'

const require = createRequire(import.meta.url)
const [pg, undici, http2] = ['pg', 'undici', 'node:http2'].map(require)
const members = new Map<object, { readonly owner: string; known: Map<PropertyKey, unknown> }>()

function membersOf(object: object): Map<PropertyKey, unknown> {
  const descriptors = Reflect.ownKeys(object).map(
    (key) => [key, Reflect.getOwnPropertyDescriptor(object, key)] as const,
  )
  return new Map(descriptors.map(([key, one]) => [key, one?.get ?? one?.value]))
}

function watch(owner: string, object: object): void {
  if (!members.has(object)) members.set(object, { owner, known: membersOf(object) })
}

function watchPrototypes(prototype: object | null): void {
  if (prototype === null) return
  watch(prototype.constructor.name, prototype)
  watchPrototypes(Object.getPrototypeOf(prototype))
}

function watchModule(name: string, exported: object): void {
  watch(name, exported)
  for (const value of [exported, ...membersOf(exported).values()])
    if (typeof value === 'function' && value.prototype?.constructor) watchPrototypes(value.prototype)
}

const subscribed = new Set<string | symbol>()
const { subscribe } = channels
channels.subscribe = (name, listener) => {
  subscribed.add(name)
  subscribe(name, listener)
}
syncBuiltinESMExports()

// Node defines many globals only when they are first read.
for (const name of Object.getOwnPropertyNames(globalThis)) if (!name.endsWith('Storage')) Reflect.get(globalThis, name)
const unusual = /^(?:_|node:|(?:sys|punycode|wasi|domain|repl|trace_events)$)/
for (const name of builtinModules) if (!unusual.test(name)) watchModule(name, require(name))
for (const name of ['pg', 'mysql2', 'undici']) watchModule(name, require(name))
watchModule('globalThis', globalThis)
watchPrototypes(Object.getPrototypeOf(undici.getGlobalDispatcher()))
const session = http2.connect('http://localhost', { createConnection: () => new PassThrough() }).on('error', () => {})
watchPrototypes(Object.getPrototypeOf(session))
session.destroy()
for (const name of ['http', 'https']) watch('globalAgent', require(name).globalAgent)
const pool = new pg.Pool({ connectionString: process.env['DATABASE_URL'] })
watch('pool', pool)

const listenerCounts = new Map(process.eventNames().map((name) => [name, process.listenerCount(name)]))
const changes: Record<string, readonly string[]> = {}

function noteChanges(moment: string): void {
  const found = [...subscribed].map((name) => `channel ${String(name)}`)
  subscribed.clear()
  for (const [object, state] of members) {
    const now = membersOf(object)
    // Verdict's own state is stored under symbols, and replaces nothing.
    for (const [key, value] of now)
      if (Object(value) === value && state.known.get(key) !== value && !/verdict|^_events$/.test(String(key)))
        found.push(`${state.owner} ${typeof key === 'symbol' ? key.description : String(key)}`)
    state.known = now
  }
  for (const name of process.eventNames()) {
    if (process.listenerCount(name) > (listenerCounts.get(name) ?? 0)) found.push(`process ${String(name)}`)
    listenerCounts.set(name, process.listenerCount(name))
  }
  changes[moment] = found
}

const { startService } = await import('verdict')
noteChanges('Import')
const verdict = await startService({ name: 'orders', database: pool, calls: { stock: 'http://stock.test' } })
await verdict.transaction(() => pool.query('select 1'))
noteChanges('Start')
await verdict.transaction(() => pool.query('select 1'), { isolationLevel: 'serializable', retry: 'contention' })
noteChanges('First transaction that may be retried')
const refused = Promise.withResolvers<unknown>()
const leaveQuery = (): never => {
  setTimeout(() => void pool.query('select 1').catch(refused.resolve))
  throw new Error('declined')
}
await Promise.allSettled([verdict.transaction(leaveQuery), refused.promise])
noteChanges('First refusal of leftover code')
await verdict.stop()
process.env['VERDICT_ESCAPES'] = 'warn'
await startService({ name: 'checked', signals: [] })
noteChanges('Checks for escapes')
console.log(JSON.stringify(changes))
process.exit()
