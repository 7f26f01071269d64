import { connect } from '@verdict/client'
import { mysql } from '@verdict/mysql'
import { defineParticipant, type Resource, refuse } from '@verdict/participant'
import { postgres } from '@verdict/postgres'
import { participantName } from '@verdict/protocol'
import { systemRandom } from '@verdict/runtime'
import { memoryResource } from '@verdict/testing'
import { createConnection } from 'mysql2/promise'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { query } from '../../../infra/servers/query.ts'
import { runProgram } from '../../../packages/cli/src/program.ts'
import { withGroupClient } from '../../../packages/cli/src/requests/connection.ts'
import { processTerminal } from '../../../packages/cli/src/terminal/terminal.ts'
import { makeNote } from '../../../packages/participant/test/make-note.ts'
import { readSecrets } from '../../../packages/server/src/server/access/secret.ts'
import { makeToken } from '../../../packages/server/src/server/access/tokens.ts'
import { Fleet, verdict } from './servers.ts'

interface Server extends AsyncDisposable {
  readonly url: string
}

type Database = Resource<{ readonly sql: { query(text: string): Promise<unknown> } }>

const isMysql = (url: string): boolean => url.startsWith('mysql')
const resourceAt = (url: string): Database => (isMysql(url) ? mysql({ uri: url }) : postgres({ connectionString: url }))
const urlOf = (server: Server, database: string): string => new URL(`/${database}`, server.url).href

async function sql(url: string, text: string): Promise<unknown> {
  if (!isMysql(url)) return await query({ url }, text)
  const connection = await createConnection({ uri: url })
  return (await connection.query(text).finally(() => connection.end()))[0]
}

async function prepared(url: string, name: string): Promise<number> {
  const rows = (await sql(url, isMysql(url) ? 'xa recover' : 'select gid as data from pg_prepared_xacts')) as {
    data: unknown
  }[]
  return rows.filter(({ data }) => String(data).startsWith(`verdict_${name}_`)).length
}

/**
 * Tests `verdict service recover` with a real `verdict server`.
 * @param promoteCopy returns a server with the same data and prepared branches, and another history
 */
export function describeRecover<S extends Server>(
  start: () => Promise<S>,
  promoteCopy: (server: S) => Promise<S>,
): void {
  const stack = new AsyncDisposableStack()
  let fleet: Fleet
  let server: S
  afterAll(() => stack.disposeAsync())
  beforeAll(async () => {
    fleet = stack.use(await Fleet.create('a'))
    await fleet.start()
    server = stack.use(await start())
  })

  function token(name: string): string {
    const role = name === 'alice' ? 'operator' : 'service'
    return makeToken(readSecrets(fleet.secret), [`127.0.0.1:${fleet.server('a').port}`], { name, role }, Date.now())
  }

  /** Runs a command in this process, and returns its exit code followed by its output. */
  async function run(as: string, ...args: string[]): Promise<string> {
    const output: string[] = []
    const write = (text: string): void => void output.push(text)
    const terminal = { ...processTerminal, out: write, err: write }
    const context = { terminal, wallMs: Date.now, random: systemRandom, withGroupClient }
    return `${await runProgram([...args, '--servers', token(as), '--timeout', '30'], '0.0.0', context)} ${output.join('')}`
  }

  const recover = (name: string, url: string, ...more: string[]) =>
    run(name, 'service', 'recover', name, '--database', url, ...more)
  const unsettled = () => run('alice', 'txn', 'list', '--in-doubt', '--json')

  async function createDatabase(name: string): Promise<string> {
    await sql(server.url, `create database ${name}`)
    await sql(urlOf(server, name), 'create table item (id integer primary key)')
    return urlOf(server, name)
  }

  /** Starts a service that prepares branches, but finishes none until `unblock` is called. */
  async function stuckService(name: string) {
    const url = await createDatabase(name)
    const resource = resourceAt(url)
    const finish = resource.finish.bind(resource)
    resource.finish = async () => 'busy'
    const stock = defineParticipant({
      name,
      resource,
      operations: {
        async add(id: number, context): Promise<void> {
          await context.sql.query(`insert into item values (${id})`)
        },
      },
    })
    let vote = Promise.withResolvers<void>()
    const other = defineParticipant({
      name: 'other',
      resource: memoryResource(),
      operations: { vote: () => vote.promise },
    })
    const settings = { drainMs: 10 }
    const serving = await stock.serve({ servers: token(name), settings })
    const voter = await other.serve({ servers: token('other'), settings })
    const client = await connect({ owner: 'shop', servers: token('shop') })
    onTestFinished(async () => void (await Promise.all([serving.stop(), voter.stop(), client.close()])))
    /** Resolves once the branch is prepared. The returned vote decides its transaction. */
    async function prepare(id: number): Promise<PromiseWithResolvers<void>> {
      vote = Promise.withResolvers()
      const calls = [client.call<typeof stock>(name).add(id), client.call<typeof other>('other').vote()] as const
      client.submit(calls, { budgetMs: 120_000 }).catch(() => undefined)
      await expect.poll(() => [serving.counters.prepared, voter.counters.opened]).toEqual([id, id])
      return vote
    }
    const commit = async (id: number): Promise<void> => (await prepare(id)).resolve()
    return { url, serving, resource, prepare, commit, unblock: () => Object.assign(resource, { finish }) }
  }

  test('the command applies and acknowledges a commit and an abort, with only a token and an address', async () => {
    const { url, serving, prepare, commit } = await stuckService('stock')
    await commit(1)
    const vote = await prepare(2)
    vote.reject(refuse('sold-out'))
    await serving.stop()
    await expect.poll(unsettled).toContain('"stock"')
    const environment = { VERDICT_NATS_URL: token('stock'), DB: url }
    const output = await verdict(environment, 'service', 'recover', 'stock', '--database', 'DB')
    expect(output).toMatch(/^Found 2 prepared transactions of stock .*\ncommitted +\S+\naborted +\S+$/)
    expect(await sql(url, 'select id from item')).toEqual([{ id: 1 }])
    expect(await prepared(url, 'stock')).toBe(0)
    await expect.poll(unsettled).not.toContain('"stock"')
    expect(await recover('stock', url)).toMatch(/^0 Found 0 /)
  })

  test("the command leaves an undecided branch and another group's branch prepared", async () => {
    const { url, serving, resource, prepare } = await stuckService('open')
    const foreign = makeNote()
    const branch = await resource.open({ lockTimeoutMs: 10_000 })
    await branch.session.sql.query('insert into item values (7)')
    await branch.prepare(foreign)
    const vote = await prepare(1)
    await serving.stop()
    await expect.poll(() => recover('open', url, '--wait', '1')).toMatch(/^1 .*\nleft .* another group.*\nwaiting /)
    expect(await prepared(url, 'open')).toBe(2)
    vote.resolve()
    expect(await recover('open', url)).toMatch(new RegExp(`^1 .*\nleft +${foreign.id}.*\ncommitted `))
    expect(await prepared(url, 'open')).toBe(1)
  })

  test('a running instance keeps working beside the command', async () => {
    const { url, serving, commit, unblock } = await stuckService('running')
    await commit(1)
    expect(await recover('running', url)).toMatch(/^0 .*\ncommitted /)
    unblock()
    await Promise.all([commit(2), expect(recover('running', url)).resolves.toMatch(/^0 /)])
    await expect.poll(() => sql(url, 'select id from item order by id')).toEqual([{ id: 1 }, { id: 2 }])
    expect(serving).toMatchObject({ isReady: true, counters: { hazards: 0 } })
  })

  test('the command creates no table in a wrong database', async () => {
    const url = await createDatabase('bare')
    const tables = () => sql(url, 'select count(*) from information_schema.tables')
    const before = await tables()
    expect(await recover('bare', url)).toMatch(/^1 .*does not have Verdict's tables/)
    expect(await tables()).toEqual(before)
  })

  test('the command neither records nor uses a store that the group does not accept', async () => {
    const wrong = await createDatabase('wrong')
    const resource = resourceAt(wrong)
    await resource.start({ participant: participantName('moving') })
    await resource.stop()
    expect(await recover('moving', wrong)).toMatch(/^1 .*has not confirmed/)
    const { url, serving, commit } = await stuckService('moving')
    await commit(1)
    await serving.stop()
    expect(await recover('moving', wrong)).toMatch(/^1 .*has not confirmed/)
    expect(await run('alice', 'store', 'moved', 'moving', '--by', 'alice', '--because', 'test', '--yes')).toMatch(/^0/)
    expect(await recover('moving', wrong)).toMatch(/^1 .*has not confirmed/)
    expect(await recover('moving', url)).toMatch(/^1 .*declared as left/)
    expect(await prepared(url, 'moving')).toBe(1)
    await expect.poll(unsettled).toContain('"moving"')
  })

  test('the command names a wrong token or address, and prints no password', async () => {
    for (const name of ['alice', 'orders'])
      expect(await run(name, 'service', 'recover', 'stock', '--database', server.url)).toMatch(
        /^4 .*service's own token/,
      )
    expect(await recover('stock', 'user:s3cret@db')).toMatch(/^2 (?!.*s3cret).*needs a postgres/s)
    const unknown = Object.assign(new URL(urlOf(server, 'missing')), { password: 's3cret' })
    expect(await recover('stock', unknown.href)).toMatch(/^1 (?!.*s3cret)/s)
  })

  test('the command does not acknowledge an outcome from a promoted copy', async () => {
    const { serving, commit } = await stuckService('copied')
    await commit(1)
    await serving.stop()
    const url = urlOf(stack.use(await promoteCopy(server)), 'copied')
    expect(await recover('copied', url)).toMatch(/^0 .*\ncommitted .*Not acknowledged/)
    expect(await sql(url, 'select id from item')).toEqual([{ id: 1 }])
    expect(await unsettled()).toContain('"copied"')
  })
}
