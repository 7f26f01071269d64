import { type EntityManager, EntitySchema, LockMode, MikroORM } from '@mikro-orm/postgresql'
import { connect } from '@verdict/client'
import { joinHttp } from '@verdict/http'
import { defineParticipant } from '@verdict/participant'
import { postgres } from '@verdict/postgres'
import { type RehearsalReport, rehearse, startInProcess } from '@verdict/testing'
import express from 'express'
import pg from 'pg'
import { DataTypes, Model, Sequelize } from 'sequelize'
import { afterAll, describe, expect, test } from 'vitest'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { listen, post } from './shop.ts'

// Two ORMs that remember values in model objects sell the last two mugs. Each is the only writer of its transactions.

const running = new AsyncDisposableStack()
afterAll(() => running.disposeAsync())
const { url } = running.use(await startPostgres())
const pool = running.adopt(new pg.Pool({ connectionString: url }), (each) => each.end())
await pool.query('create table mugs (id int primary key, free int not null); insert into mugs values (1, 2)')
running.use(await startInProcess({ participants: {} }))

function rehearseSales(run: () => Promise<unknown>, forget: () => void = () => {}): Promise<RehearsalReport> {
  return rehearse({
    reset: () => pool.query('update mugs set free = 2').then(forget),
    run,
    async check({ committed }) {
      expect((await pool.query('select free from mugs')).rows).toEqual([{ free: 2 - committed.length }])
      expect(committed.length).toBeLessThanOrEqual(2)
    },
    settleMs: 0,
  })
}

function takeOne(mug: { free: number }): void {
  if (mug.free === 0) throw Object.assign(new Error('No mug is left.'), { status: 409 })
  mug.free -= 1
}

const scenesOf = ({ faults }: RehearsalReport): string[] => faults.map(({ scene }) => scene)

describe('Sequelize in the service that begins the transaction', async () => {
  const sequelize = running.adopt(new Sequelize(url, { logging: false }), (each) => each.close())
  class Mug extends Model {
    declare free: number
  }
  Mug.init({ free: DataTypes.INTEGER }, { sequelize, tableName: 'mugs', timestamps: false })
  running.use(await defineParticipant({ name: 'shop', resource: postgres(sequelize) }).serve())
  const verdict = running.use(await connect({ owner: 'shop' }))
  const sell = (load: (options: object) => Promise<Mug>): Promise<void> =>
    verdict.join(() =>
      sequelize.transaction(async (transaction) => {
        const mug = await load({ transaction, lock: true })
        takeOne(mug)
        await mug.save({ transaction })
      }),
    )
  const load = (options: object): Promise<Mug> => Mug.findByPk(1, { ...options, rejectOnEmpty: true })

  test('fails the scene with a retry if it caches a model object', async () => {
    let cached: Mug | undefined
    const loadOnce = async (options: object): Promise<Mug> => {
      cached ??= await load(options)
      return cached
    }
    const report = await rehearseSales(
      () => sell(loadOnce),
      () => {
        cached = undefined
      },
    )
    expect(scenesOf(report)).toContain('retry')
    expect(report.faults[0]?.remedy).toContain('Load the object inside the callback')
  })

  test('passes if each attempt loads the object', async () => {
    expect((await rehearseSales(() => sell(load))).faults).toEqual([])
  })
})

describe('MikroORM in a route', async () => {
  const Mug = new EntitySchema<{ id: number; free: number }>({
    name: 'Mug',
    tableName: 'mugs',
    properties: { id: { type: 'number', primary: true }, free: { type: 'number' } },
  })
  const orm = running.adopt(await MikroORM.init({ clientUrl: url, entities: [Mug] }), (each) => each.close())
  const selling =
    (lock: (em: EntityManager) => Promise<{ free: number }>): express.RequestHandler =>
    async (_, response) => {
      await orm.em.fork().transactional(async (em) => takeOne(await lock(em)))
      response.sendStatus(201)
    }
  const lockMode = LockMode.PESSIMISTIC_WRITE
  const app = express()
  app.post(
    '/stale',
    selling(async (em) => {
      const mug = await em.findOneOrFail(Mug, 1)
      await em.lock(mug, lockMode)
      return mug
    }),
  )
  app.post(
    '/fresh',
    selling((em) => em.findOneOrFail(Mug, 1, { lockMode })),
  )
  const [resource, http] = [postgres(orm), { server: app, routes: ['POST /*'] }]
  running.use(await defineParticipant({ name: 'stock', resource, http, callers: ['orders'] }).serve())
  const stock = await listen(app, running)
  joinHttp({ stock })
  const verdict = running.use(await connect({ owner: 'orders' }))

  test('fails the scene with overlapping runs if its identity map has the value from before the lock', async () => {
    expect(scenesOf(await rehearseSales(() => verdict.join(() => post(`${stock}/stale`, {}))))).toEqual(['overlap'])
  })

  test('passes if it loads the object with the lock', async () => {
    expect((await rehearseSales(() => verdict.join(() => post(`${stock}/fresh`, {})))).faults).toEqual([])
  })
})
