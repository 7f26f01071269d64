// The kinds of work that code can leave running. Each has two effects, with a pause between them.
import { Agent } from 'node:http'
import { setImmediate } from 'node:timers/promises'
import axios from 'axios'
import * as undici from 'undici'
import { afterCommit } from 'verdict'
import { send } from '../../../packages/http/test/network.ts'
import { type Client, insert, type Pool } from './drivers.ts'
import { budgetMs, type Place, post, type System } from './system.ts'

/** What a piece of work can use. */
export interface Scene extends System, Omit<Place, 'run'> {
  readonly id: number
  /** Promises that resolve only if the transaction commits. */
  readonly afterwards: Promise<unknown>[]
}

export type Work = () => Promise<unknown>

export interface Kind {
  /**
   * - `part`: it takes part if it is in time.
   * - `separate`: it can never take part, and is rejected after an abort.
   * - `independent`: it can never take part, and runs after any outcome.
   * - `unheld`: it does not wait for the outcome.
   * - `callback`: it only registers what happens after a commit.
   * - `kept`: it uses something that names the transaction, and is refused after the return.
   */
  readonly nature: 'part' | 'separate' | 'independent' | 'unheld' | 'callback' | 'kept'
  /** What differs in a deferred call, which may change other systems and take snapshots. */
  readonly inJob?: Partial<Kind>
  readonly needsPool?: true
  /** The error if it starts before the return, where it looks like awaited work. */
  readonly refusalBeforeReturn?: RegExp | undefined
  /** The transaction awaits this function, but not the work that it returns. */
  readonly prepare: (scene: Scene) => Work | Promise<Work>
}

/** Verdict counts two turns of the event loop as a pause. */
export async function pause(): Promise<void> {
  for (let turn = 0; turn < 6; turn += 1) await setImmediate()
}

async function twice(half: (nth: number) => unknown): Promise<void> {
  await half(1)
  await pause()
  await half(2)
}

/** Makes a kind whose work does the same twice. */
function halves(half: (scene: Scene, nth: number) => unknown): Kind['prepare'] {
  return (scene) => () => twice((nth) => half(scene, nth))
}

function poolOf({ pool }: Scene): Pool {
  if (pool === undefined) throw new Error('This kind needs a pool.')
  return pool
}

async function releasing(client: Client, work: Work): Promise<void> {
  try {
    await work()
  } finally {
    client.release()
  }
}

const ledgerUrl = ({ origins, id }: Scene): string => `${origins.ledger}/${id}`

/** Stores an effect in the service's own database if it has a pool, and otherwise in the ledger. */
export function write(scene: Scene): Promise<unknown> {
  return scene.pool ? insert(scene.pool, scene.id) : post(ledgerUrl(scene))
}

const limits = { budgetMs }
const nested = /inside (the callback|a transaction callback|the operation|the deferred call)/

class CustomAgent extends Agent {}

export const kinds = {
  'pool query': { nature: 'part', needsPool: true, prepare: halves(write) },
  'prepared statement': {
    nature: 'part',
    needsPool: true,
    prepare: halves((scene) => poolOf(scene).execute(`insert into work (id) values (${scene.id})`)),
  },
  'checked-out client': {
    nature: 'part',
    needsPool: true,
    prepare: (scene) => async () => {
      await poolOf(scene).query('select 1') // a checkout before the return would give a kept client
      const client = await poolOf(scene).checkOut()
      await releasing(client, () => twice(() => insert(client, scene.id)))
    },
  },
  'inner transaction': {
    nature: 'part',
    needsPool: true,
    prepare: (scene) => () => {
      const { knex } = poolOf(scene)
      // The transaction waits for a query of the pool, which must therefore not wait for the outcome.
      return knex.transaction((inner) =>
        twice(() =>
          inner('work')
            .insert({ id: scene.id })
            .then(() => knex.raw('select 1')),
        ),
      )
    },
  },
  join: {
    nature: 'part',
    prepare: (scene) => () =>
      scene.service.join(() => twice((nth) => (nth === 1 ? write(scene) : post(ledgerUrl(scene)))), limits),
  },
  'typed call in join': {
    nature: 'part',
    prepare: halves(({ service, id }) => service.join(({ on }) => on('ledger').add(id), limits)),
  },
  'after in join': {
    nature: 'part',
    prepare: halves(({ service, id }) => service.join(({ after }) => after('ledger').add(id), limits)),
  },
  fetch: { nature: 'part', prepare: halves((scene) => post(ledgerUrl(scene))) },
  undici: {
    nature: 'part',
    prepare: halves((scene) => undici.request(ledgerUrl(scene), { method: 'POST' }).then(({ body }) => body.dump())),
  },
  'node:http': { nature: 'part', prepare: halves((scene) => send(ledgerUrl(scene))) },
  axios: { nature: 'part', prepare: halves((scene) => axios.post(ledgerUrl(scene), {}, { proxy: false })) },
  'custom agent': {
    nature: 'separate',
    refusalBeforeReturn: /would have used the network/,
    prepare: halves((scene) => send(ledgerUrl(scene), { agent: new CustomAgent() })),
  },
  'second database': {
    nature: 'separate',
    inJob: { nature: 'unheld' },
    needsPool: true,
    prepare: halves(({ history, id }) => insert(history.pool, id)),
  },
  'prepared statement in a second database': {
    nature: 'separate',
    inJob: { nature: 'unheld', refusalBeforeReturn: undefined },
    needsPool: true,
    refusalBeforeReturn: /to another database/,
    async prepare({ history, id }) {
      const execute = await history.connection.prepare((parameter) => `insert into work (id) values (${parameter})`)
      return () => twice(() => execute(id))
    },
  },
  'join with a key': {
    nature: 'separate',
    refusalBeforeReturn: /idempotencyKey/,
    prepare: halves((scene, nth) =>
      scene.service.join(() => write(scene).then(() => nth), { ...limits, idempotencyKey: `${scene.id}-${nth}` }),
    ),
  },
  transaction: {
    nature: 'independent',
    refusalBeforeReturn: nested,
    prepare: halves((scene) => scene.service.transaction(() => write(scene), limits)),
  },
  submit: {
    nature: 'independent',
    refusalBeforeReturn: nested,
    prepare: halves(({ service, id }) => service.submit([service.call('ledger').add(id)], limits)),
  },
  snapshot: {
    nature: 'independent',
    inJob: { refusalBeforeReturn: undefined },
    needsPool: true,
    refusalBeforeReturn: nested,
    prepare: halves(async (scene) => {
      await scene.service.snapshot([scene.owner as 'stock'], () => poolOf(scene).query('select 1'), limits)
      scene.note(scene.id)
    }),
  },
  lock: {
    nature: 'independent',
    refusalBeforeReturn: nested,
    prepare: halves(async ({ service, id, note }) => {
      await using _ = await service.lock(`work/${id}`)
      note(id)
    }),
  },
  lead: {
    nature: 'independent',
    refusalBeforeReturn: nested,
    prepare: halves(({ service, id, note }) => service.election(`work/${id}`).lead(() => note(id))),
  },
  setting: {
    nature: 'independent',
    refusalBeforeReturn: nested,
    prepare: halves(async ({ service, id, note }, nth) => {
      const setting = service.setting(`work/${id}`)
      await (nth === 1 ? setting.delete() : setting.set(nth))
      note(id)
    }),
  },
  'undeclared origin': { nature: 'unheld', prepare: halves(({ origins, id }) => post(`${origins.outsider}/${id}`)) },
  afterCommit: {
    nature: 'callback',
    prepare: halves((scene) => {
      const { promise, resolve, reject } = Promise.withResolvers<unknown>()
      scene.afterwards.push(promise)
      return afterCommit(() => write(scene).then(resolve, reject))
    }),
  },
  'kept on': {
    nature: 'kept',
    async prepare({ service, id }) {
      const on = await service.join((tx) => tx.on)
      return () => twice(() => on('ledger').add(id))
    },
  },
  'kept after': {
    nature: 'kept',
    async prepare({ service, id }) {
      const after = await service.join((tx) => tx.after)
      return () => twice(() => after('ledger').add(id))
    },
  },
  'kept client': {
    nature: 'kept',
    needsPool: true,
    async prepare(scene) {
      const client = await poolOf(scene).checkOut()
      return () => releasing(client, () => twice(() => insert(client, scene.id)))
    },
  },
} satisfies Record<string, Kind>

export type KindName = keyof typeof kinds
