/** Deferred triggers in a callback whose pool sets the tenant for each checkout. */
import { startInProcess } from '@verdict/testing'
import pg from 'pg'
import { afterAll, expect, test } from 'vitest'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { startService } from '../../../packages/service/src/index.ts'

const running = new AsyncDisposableStack()
afterAll(() => running.disposeAsync())
const server = running.use(await startPostgres())
const pool = running.adopt(new pg.Pool({ connectionString: server.url }), (each) => each.end())
await pool.query(`
  create table line (n int); create table audit (tenant text); create table entry (cents int);
  create function audit() returns trigger language plpgsql as $$ begin
    insert into audit values (current_setting('app.tenant', true)); return null;
  end $$;
  create constraint trigger audit after insert on line initially deferred for each row execute function audit();
  create function balance() returns trigger language plpgsql as $$ begin
    assert (select sum(cents) from entry) = 0; return null;
  end $$;
  create constraint trigger balance after insert on entry initially deferred for each row execute function balance()`)
running.use(await startInProcess())
const shop = running.use(await startService({ name: 'shop', database: pool, onEvent() {} }))

let tenant: string | undefined
pool.on('acquire', (client) => void (tenant && client.query("select set_config('app.tenant', $1, false)", [tenant])))
pool.on('release', (_, client) => void (tenant && client.query('reset app.tenant')))

async function save(...steps: readonly (string | (() => Promise<void>))[]): Promise<void> {
  const client = await pool.connect()
  for (const step of ['begin', ...steps, 'commit']) await (typeof step === 'string' ? client.query(step) : step())
  client.release()
}

async function audited(work: () => Promise<void>): Promise<string[]> {
  await shop.transaction(work, { wait: 'applied' })
  const { rows } = await pool.query('with taken as (delete from audit returning tenant) table taken order by 1')
  return rows.map((row) => row.tenant)
}

test('the trigger of each inner transaction has the tenant of its checkout', async () => {
  const work = async (): Promise<void> => {
    for (tenant of ['ann', 'bob']) await save('insert into line values (1)')
  }
  expect(await audited(work)).toEqual(['ann', 'bob'])
})

test('a deferred check may still be satisfied by a later inner transaction', async () => {
  tenant = 'ann'
  const book = (...amounts: readonly number[]) =>
    audited(async () => {
      for (const cents of amounts) await save(`insert into entry values (${cents})`)
    })
  await book(-5, 5)
  await expect(book(-5, 4)).rejects.toThrow('assertion failed')
  expect((await pool.query('select cents from entry order by 1')).rows).toEqual([{ cents: -5 }, { cents: 5 }])
})

test('a second transaction inside an empty one may make a local setting, which ends with it', async () => {
  tenant = undefined
  const second = () => save("set local app.tenant = 'cy'", 'insert into line values (1)')
  const first = "insert into audit select 'after ' || current_setting('app.tenant')"
  expect(await audited(() => save(second, first))).toEqual(['after ', 'cy'])
})
