import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { trace } from '@opentelemetry/api'
import { connect, type Verdict } from '@verdict/client'
import {
  type Coordinator,
  type CoordinatorSettings,
  groupIdOf,
  makeManifest,
  startCoordinator,
} from '@verdict/coordinator'
import { lmdb } from '@verdict/lmdb'
import { defineParticipant, type ParticipantSettings, refuse, type Serving } from '@verdict/participant'
import { postgres } from '@verdict/postgres'
import {
  type Abort,
  answerSubject,
  digestOf,
  encodePacket,
  groupOf,
  type InboxToken,
  type InstanceId,
  makeToken,
  namespace,
  ownerName,
  participantName,
  reasonCodes,
  sealList,
  subjects,
  type Token,
  type TransactionId,
} from '@verdict/protocol'
import type { RaftSettings, ReplicaId } from '@verdict/raft'
import { type Clock, systemClock, systemRandom, type World } from '@verdict/runtime'
import pg from 'pg'
import { z } from 'zod'
import { until } from '../../../infra/servers/until.ts'
import { memoryStore } from '../../../packages/testing/src/memory-store.ts'
import { LossyBus } from './lossy-bus.ts'

const owner = 'checkout'
const theReplica = 'n1' as ReplicaId
/** Longer than any test. */
export const longMs = 60_000
const under = subjects(namespace())

export const participants: readonly string[] = ['inventory', 'payments']

const schema = `
  create table if not exists account (id text primary key, cents bigint not null);
  insert into account values ('ada', 1000) on conflict (id) do update set cents = 1000;
`

function defineInventory(path: string) {
  return defineParticipant({
    name: 'inventory',
    resource: lmdb({ path }),
    operations: {
      reserve: {
        input: z.object({ sku: z.string() }),
        async run({ sku }, { store }) {
          await store.put(`reserved/${sku}`, true)
        },
      },
      sell: {
        input: z.object({ cents: z.number() }),
        run: (charge, { on }): Promise<void> => on<Payments>('payments').charge(charge),
      },
      reserved: {
        input: z.object({ sku: z.string() }),
        run: async ({ sku }, { store }) => (await store.get(`reserved/${sku}`)) === true,
      },
    },
  })
}

function definePayments(connectionString: string) {
  return defineParticipant({
    name: 'payments',
    resource: postgres({ connectionString }),
    callers: [owner, 'inventory'],
    operations: {
      charge: {
        input: z.object({ cents: z.number() }),
        async run({ cents }, { sql }) {
          const { rowCount } = await sql.query(
            "update account set cents = cents - $1 where id = 'ada' and cents >= $1",
            [cents],
          )
          if (rowCount === 0) throw refuse('insufficient-funds', `Ada cannot pay ${cents} cents.`)
        },
      },
      balance: {
        input: z.object({}),
        run: async (_, { sql }) => (await sql.query<{ cents: string }>('select cents from account')).rows[0]?.cents,
      },
      // With a custom span, as a service may create.
      audit: {
        input: z.object({}),
        run: (_, { sql }) =>
          trace.getTracer('payments').startActiveSpan('read the books', async (span) => {
            await sql.query('select cents from account')
            span.end()
          }),
      },
      fail: {
        input: z.object({}),
        run: () => Promise.reject(new TypeError('The till is broken.')),
      },
      report: {
        input: z.object({}),
        run: async () => 'page '.repeat(20_000),
      },
    },
  })
}

export type Inventory = ReturnType<typeof defineInventory>
export type Payments = ReturnType<typeof definePayments>

export interface ShopSettings {
  /**
   * Whether the client's clock runs at normal speed, for scenarios that wait for a resend or a timeout of the client.
   */
  readonly hasRealTimeClient?: true
  readonly payments?: Partial<ParticipantSettings>
  readonly coordinator?: Partial<CoordinatorSettings>
  readonly raft?: Partial<RaftSettings>
}

// One replica is its own majority, so it need not wait for others before it leads.
const raft = { heartbeatMs: 5, electionTimeoutMinMs: 10, electionTimeoutMaxMs: 20 }

const slowdown = 20

/**
 * A client resends a request after about half a second, and has no setting for that. With this clock, a busy machine
 * does not cause a resend.
 */
const slowClock: Clock = {
  nowMs: () => systemClock.nowMs() / slowdown,
  wallMs: () => systemClock.wallMs(),
  after: (delayMs, callback) => systemClock.after(delayMs * slowdown, callback),
}

/**
 * The real thing in one process: a coordinator, a client, an LMDB store and a database of PostgreSQL. Only the bus may
 * lose things.
 */
export class Shop implements AsyncDisposable {
  readonly bus = new LossyBus()
  readonly #world: World = { clock: systemClock, random: systemRandom, bus: this.bus }
  readonly #manifest = makeManifest('main', [theReplica], systemRandom)
  /** It outlives the coordinators that are started on it. */
  readonly #store = memoryStore({ group: groupIdOf(this.#manifest), replica: theReplica, members: [theReplica] })
  readonly #folder = mkdtempSync(join(tmpdir(), 'verdict-telemetry-'))
  readonly #url: string
  readonly #settings: ShopSettings
  #coordinator: Coordinator | undefined
  #servings: readonly Serving[] = []
  #client: Verdict | undefined

  private constructor(url: string, settings: ShopSettings) {
    this.#url = url
    this.#settings = settings
  }

  /** @param url of a PostgreSQL server, whose data are made anew. */
  static async open(url: string, settings: ShopSettings = {}): Promise<Shop> {
    const shop = new Shop(url, settings)
    await shop.database((client) => client.query(schema))
    await shop.startCoordinator()
    await shop.startParticipants()
    const clock = settings.hasRealTimeClient ? systemClock : slowClock
    shop.#client = await connect({ world: { ...shop.#world, clock }, owner })
    return shop
  }

  get client(): Verdict {
    if (this.#client === undefined) throw new Error('The shop is not open.')
    return this.#client
  }

  async startCoordinator(): Promise<void> {
    this.#coordinator = await startCoordinator({
      manifest: this.#manifest,
      replica: theReplica,
      store: this.#store,
      world: this.#world,
      version: 'test',
      describeProcess: () => ({
        server: { name: 'a', runningMs: 0, peers: [{ name: 'b', silentMs: 0 }], backups: { everyMs: 1, ageMs: 0 } },
      }),
      raft: { ...raft, ...this.#settings.raft },
      // Nothing is sent again on a busy machine, unless that is what happens.
      settings: { resendMs: longMs, maxResendMs: longMs, ...this.#settings.coordinator },
    })
  }

  async stopCoordinator(): Promise<void> {
    await this.#coordinator?.stop()
  }

  async startParticipants(): Promise<void> {
    const world = this.#world
    this.#servings = await Promise.all([
      defineInventory(this.#folder).serve({ world }),
      definePayments(this.#url).serve({ world, settings: this.#settings.payments ?? {} }),
    ])
  }

  async stopParticipants(): Promise<void> {
    await Promise.all(this.#servings.map((serving) => serving.stop()))
  }

  /** Requests the abort of an unknown transaction with one branch. */
  abort(id: TransactionId): void {
    const own = makeToken(systemRandom.bytes(12))
    const participant = participantName('payments')
    const list = sealList([{ kind: 'called', participant, instance: own as InstanceId, token: own as Token, calls: 1 }])
    const reason = { code: reasonCodes.clientAborted, message: 'It is not wanted any more.', retryable: false }
    const message: Abort = { type: 'abort', id, list, digest: digestOf(id, list), reason }
    const replyTo = under.inbox(ownerName(owner), own as InboxToken)
    this.bus.publish(under.group(groupOf(id), ownerName(owner)), encodePacket({ request: 1, message }), { replyTo })
  }

  /**
   * Sends an unusable message to each role: from a participant to its group, from a client to a participant, and from
   * that to the client.
   */
  async talkNonsense(): Promise<void> {
    const participant = participantName('payments')
    const nonsense = encodePacket({ request: 0, message: { type: 'hello' } })
    const replySubject = Promise.withResolvers<string>()
    const id = this.client.newId()
    const listening = this.bus.subscribe(under.look(groupOf(id), '*'), ({ replyTo = '' }) =>
      replySubject.resolve(replyTo),
    )
    await this.client.look(id)
    listening.unsubscribe()
    const toClient = answerSubject(await replySubject.promise, { kind: 'participant', participant })
    for (const subject of [
      under.vote(groupOf(id), participant),
      under.firstCall(participant, ownerName(owner)),
      toClient,
    ])
      this.bus.publish(subject, nonsense)
    await this.bus.flush()
  }

  /** Does something in the database of payments, behind Verdict's back. */
  async database<T>(work: (client: pg.Client) => Promise<T>): Promise<T> {
    const client = new pg.Client({ connectionString: this.#url })
    await client.connect()
    const result = await work(client)
    await client.end()
    return result
  }

  /** Waits until every branch of a transaction has acknowledged its outcome. */
  async settled(id: TransactionId): Promise<void> {
    await until(() => this.#coordinator?.record(id)?.settled)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#client?.close()
    await this.stopParticipants()
    await this.stopCoordinator()
    await this.bus.close()
    rmSync(this.#folder, { recursive: true, force: true })
  }
}
