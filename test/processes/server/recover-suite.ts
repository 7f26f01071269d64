import { connect } from '@verdict/client'
import { mysql } from '@verdict/mysql'
import { defineParticipant, type Resource, refuse } from '@verdict/participant'
import { hasCopyMark } from '@verdict/participant/internal'
import { postgres } from '@verdict/postgres'
import { decodePacket, participantName } from '@verdict/protocol'
import { systemRandom } from '@verdict/runtime'
import { memoryResource } from '@verdict/testing'
import { createConnection } from 'mysql2/promise'
import { afterAll, assert, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { Cluster } from '../../../infra/servers/cluster.ts'
import { pgBouncerProgram, startPgBouncer } from '../../../infra/servers/pgbouncer.ts'
import { query } from '../../../infra/servers/query.ts'
import { verdict } from '../../../infra/servers/verdict.ts'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { runProgram } from '../../../packages/cli/src/program.ts'
import { withGroupClient } from '../../../packages/cli/src/requests/connection.ts'
import { processTerminal } from '../../../packages/cli/src/terminal/terminal.ts'
import { makeNote } from '../../../packages/participant/test/make-note.ts'
import { readSecrets } from '../../../packages/server/src/server/access/secret.ts'
import { makeToken } from '../../../packages/server/src/server/access/tokens.ts'

interface Server extends AsyncDisposable {
  readonly url: string
}

type Database = Resource<{ readonly sql: { query(text: string): Promise<unknown> } }>

const isMysql = (url: string): boolean => url.startsWith('mysql')
const resourceAt = (url: string): Database =>
  isMysql(url) ? mysql({ uri: url, allowRepeatableRead: true }) : postgres({ connectionString: url })
const urlOf = (server: Server, database: string): string => new URL(`/${database}`, server.url).href
const asUser = (url: string, username: string): string => Object.assign(new URL(url), { username }).href

async function sql(url: string, text: string): Promise<unknown> {
  if (!isMysql(url)) return await query({ url }, text)
  const connection = await createConnection({ uri: url })
  await using _open = { [Symbol.asyncDispose]: () => connection.end() }
  return (await connection.query(text))[0]
}

async function prepared(url: string, name: string): Promise<number> {
  const rows = (await sql(url, isMysql(url) ? 'xa recover' : 'select gid as data from pg_prepared_xacts')) as {
    data: unknown
  }[]
  return rows.filter(({ data }) => String(data).startsWith(`verdict_${name}_`)).length
}

/** Loses the first `count` requests to which the group would reply that a store was left, as a change of leader can. */
const losingStoreChecks =
  (count: number): typeof withGroupClient =>
  (options, use) =>
    withGroupClient(options, (client) => {
      let lost = 0
      const { bus } = client.world
      const publish = bus.publish.bind(bus)
      vi.spyOn(bus, 'publish').mockImplementation((subject, payload, how) => {
        const { message } = decodePacket(payload)
        if (message.type !== 'recall' || message.onlyAsks || ++lost > count) publish(subject, payload, how)
      })
      return use(client)
    })

/**
 * Tests `verdict service recover` and `verdict store accept` with a real `verdict server`.
 * @param promoteCopy returns a server with the same data and prepared branches, and another history
 * @param clone returns a second server with the same data, prepared branches and history
 */
export function describeRecover<S extends Server>(
  start: () => Promise<S>,
  promoteCopy: (server: S) => Promise<S>,
  clone: (server: S) => Promise<S>,
): void {
  const stack = new AsyncDisposableStack()
  let cluster: Cluster
  let server: S
  afterAll(() => stack.disposeAsync())
  beforeAll(async () => {
    cluster = stack.use(await Cluster.create(['a']))
    await cluster.start()
    server = stack.use(await start())
  })

  function token(name: string): string {
    const role = name === 'alice' ? 'operator' : 'service'
    return makeToken(readSecrets(cluster.secret), [`127.0.0.1:${cluster.member('a').port}`], { name, role }, Date.now())
  }

  /** Runs a command in this process, and returns its exit code followed by its output. */
  async function runCommand(args: readonly string[], open = withGroupClient): Promise<string> {
    const output: string[] = []
    const write = (text: string): void => void output.push(text)
    const terminal = { ...processTerminal, out: write, err: write }
    const context = { terminal, wallMs: Date.now, random: systemRandom, withGroupClient: open }
    return `${await runProgram(args, '0.0.0', context)} ${output.join('')}`
  }

  const runWith = (open: typeof withGroupClient, as: string, ...args: string[]) =>
    runCommand([...args, '--servers', token(as), '--timeout', '30'], open)
  const run = (as: string, ...args: string[]) => runWith(withGroupClient, as, ...args)
  const recover = (name: string, url: string, ...more: string[]) =>
    run(name, 'service', 'recover', name, '--database', url, ...more)
  const unsettled = () => run('alice', 'txn', 'list', '--in-doubt', '--json')

  async function resolve(id: string, name: string): Promise<void> {
    const order = ['--by', 'alice', '--because', 'recovered', '--yes']
    expect(await run('alice', 'txn', 'resolve', id, '--participant', name, ...order)).toMatch(/^0 /)
  }

  /** Saves the wait for the group's next attempt to deliver its outcomes. */
  async function retryAll(): Promise<void> {
    const { transactions } = JSON.parse((await unsettled()).slice(2)) as { transactions: { id: string }[] }
    for (const { id } of transactions) await run('alice', 'txn', 'retry', id)
  }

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
    // By default it would prepare no further branch beside a stuck one.
    const serving = await stock.serve({ servers: token(name), settings, waitForCommits: 'never' })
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

  test('the command applies a commit and an abort, with only a token and an address', async () => {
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
    expect(await recover('stock', url)).toMatch(/^0 Found 0 /)
    for (const [id] of output.matchAll(/(?<=^(?:committed|aborted) +)\S+/gm)) await resolve(id, 'stock')
    await expect.poll(unsettled).not.toContain('"stock"')
    expect(await run('alice', 'hazards')).toMatch(/^0 /)
  })

  test('the group keeps an outcome that was applied to a clone, until the service returns', async () => {
    const { url, serving, commit } = await stuckService('cloned')
    await commit(1)
    await serving.stop()
    await using copy = await clone(server)
    expect(await recover('cloned', urlOf(copy, 'cloned'))).toMatch(/^0 .*\ncommitted .*\n.*keeps the outcomes/)
    expect(await prepared(copy.url, 'cloned')).toBe(0)
    expect(await recover('cloned', url)).toMatch(/^0 .*\ncommitted /)
    expect(await unsettled()).toContain('"cloned"')
    const next = defineParticipant({ name: 'cloned', resource: resourceAt(url), operations: { ping() {} } })
    const returned = await next.serve({ servers: token('cloned') })
    onTestFinished(() => returned.stop())
    await expect.poll(() => retryAll().then(unsettled)).not.toContain('"cloned"')
  })

  test('the command frees the rows of a backup, and reports the commits that it lacks', async () => {
    const { serving, prepare, commit } = await stuckService('restored')
    await commit(1)
    await using backup = await clone(server)
    await commit(2)
    const vote = await prepare(3)
    vote.reject(refuse('sold-out'))
    await expect.poll(async () => (await unsettled()).match(/"restored"/g)).toHaveLength(3)
    await serving.stop()
    const url = urlOf(backup, 'restored')
    expect(await recover('restored', url)).toMatch(/^1 Found 1 .*\ncommitted .*\nmissing .*\n.*lacks 1 committed/)
    const output = await recover('restored', url)
    expect(output).toMatch(/^1 Found 0 .*\nmissing /)
    expect(await run('alice', 'hazards')).not.toContain('restored')
    await resolve(/missing +(\S+)/.exec(output)?.[1] ?? '', 'restored')
    expect(await recover('restored', url)).toMatch(/^0 Found 0 /)
  })

  test('the command refuses a writable replica, but not a primary that has a source', async ({ skip }) => {
    if (!isMysql(server.url)) return skip()
    await using replica = await start()
    const isMariaDb = JSON.stringify(await sql(server.url, 'select version()')).includes('MariaDB')
    const follow = ({ url }: Server): string => {
      const [command, word] = isMariaDb ? ['master', 'master'] : ['replication source', 'source']
      return `change ${command} to ${word}_host = '127.0.0.1', ${word}_port = ${new URL(url).port}, ${word}_user = 'root'`
    }
    for (const text of ['set global server_id = 99', follow(server), 'start replica']) await sql(replica.url, text)
    const { url, serving, commit } = await stuckService('followed')
    await sql(url, 'create user app@localhost')
    await sql(url, 'grant all on followed.* to app@localhost')
    if (!isMariaDb) await sql(url, 'grant xa_recover_admin, replication client on *.* to app@localhost')
    await commit(1)
    await serving.stop()
    await expect.poll(() => prepared(replica.url, 'followed')).toBe(1)
    const copy = urlOf(replica, 'followed')
    expect(await recover('followed', asUser(copy, 'app'))).toMatch(/^1 .*is a replica/)
    await sql(copy, 'stop replica')
    expect(await recover('followed', copy)).toMatch(/^1 .*is a replica/)
    // This login cannot see the replication, which is no proof that there is none.
    if (!isMariaDb) await sql(copy, 'revoke replication client on *.* from app@localhost')
    expect(await recover('followed', asUser(copy, 'app'))).toMatch(/^1 .*may not check whether/)
    expect(await prepared(replica.url, 'followed')).toBe(1)
    // A promoted replica can be accepted with the service's own login.
    expect(await runCommand(['store', 'accept', 'followed', '--database', asUser(copy, 'app')])).toMatch(/^0 /)
    if (!isMariaDb) await sql(copy, 'grant replication client on *.* to app@localhost')
    await sql(copy, 'start replica')
    await sql(url, follow(replica))
    expect(await recover('followed', url)).toMatch(/^0 .*\ncommitted /)
    await sql(url, 'reset replica all')
    await expect.poll(() => sql(copy, 'select id from item')).toEqual([{ id: 1 }])
    if (!isMariaDb) await sql(url, 'revoke replication client on *.* from app@localhost')
    expect(await recover('followed', asUser(url, 'app'))).toMatch(/^0 Found 0 /)
  })

  test("the command advises the service's own login to a user who lacks rights", async () => {
    const { url, serving, commit } = await stuckService('denied')
    await commit(1)
    await serving.stop()
    const steps = isMysql(url)
      ? ['create user guest@localhost', ...['item', '*'].map((on) => `grant select on denied.${on} to guest@localhost`)]
      : ['create user guest', 'grant pg_read_all_data to guest', 'grant pg_write_all_data to guest']
    for (const step of steps) {
      await sql(url, step)
      expect(await recover('denied', asUser(url, 'guest')), step).toMatch(/^1 .*service's own login/)
    }
    expect(await prepared(url, 'denied')).toBe(1)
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

  test('a migration warns of an undecided branch, and completes after its outcome', async () => {
    const { url, serving, prepare } = await stuckService('altered')
    const vote = await prepare(1)
    await serving.stop()
    using warned = collectWarnings()
    const migrate = vi.fn(() => sql(url, 'alter table item add column name text'))
    const next = defineParticipant({ name: 'altered', resource: resourceAt(url), operations: { ping() {} } })
    const starting = next.serve({ servers: token('altered'), migrate })
    await expect.poll(() => warned.messages.join()).toContain('its migration waits for')
    expect(migrate).not.toHaveBeenCalled()
    vote.resolve()
    await (await starting).stop()
    await expect.poll(() => sql(url, 'select * from item')).toEqual([{ id: 1, name: null }])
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

  test('two commands at once apply a commit once, and print JSON', async () => {
    const { url, serving, commit } = await stuckService('twice')
    await commit(1)
    await serving.stop()
    const outputs = await Promise.all([recover('twice', url, '--json'), recover('twice', url, '--json')])
    expect(outputs.map((output) => output[0])).toEqual(['0', '0'])
    expect(outputs.map((output): unknown => JSON.parse(output.slice(2)))).toContainEqual({
      group: expect.stringMatching(/^main_/),
      participant: 'twice',
      store: expect.stringContaining('twice'),
      branches: [{ id: expect.any(String), result: 'committed' }],
    })
    expect(await sql(url, 'select id from item')).toEqual([{ id: 1 }])
  })

  /** Commits a transaction, and replaces its prepared branch by one that differs in the given field. */
  async function replaceBranch(name: string, field: 'token' | 'digest'): Promise<string> {
    const { url, serving, commit } = await stuckService(name)
    await commit(1)
    await expect.poll(unsettled).toContain(`"${name}"`)
    await serving.stop()
    const resource = resourceAt(url)
    await resource.start({ participant: participantName(name) })
    const [row] = await resource.inDoubt(0, 1)
    assert(row)
    expect(await resource.finish(row, 'discarded')).toBe('done')
    const branch = await resource.open({ lockTimeoutMs: 10_000 })
    await branch.session.sql.query('insert into item values (7)')
    await branch.prepare({ id: row.id, digest: row.digest, token: row.token, [field]: makeNote()[field] })
    await resource.stop()
    return url
  }

  test('the command leaves a branch that contradicts the outcome', async () => {
    const url = await replaceBranch('hazard', 'token')
    expect(await recover('hazard', url)).toMatch(/^1 .*\nleft .*other-branch-prepared/)
    expect(await prepared(url, 'hazard')).toBe(1)
    expect(await unsettled()).toContain('"hazard"')
  })

  test('the command accepts weak durability only with --durability', async () => {
    const { url, serving, commit } = await stuckService('weak')
    await commit(1)
    await serving.stop()
    async function setFlushing(value: 0 | 1): Promise<void> {
      if (isMysql(url)) return void (await sql(url, `set global innodb_flush_log_at_trx_commit = ${value}`))
      await sql(url, `alter system set fsync = ${value}`)
      await sql(url, 'select pg_reload_conf()')
      await expect.poll(() => sql(url, 'show fsync')).toEqual([{ fsync: value ? 'on' : 'off' }])
    }
    await using cleanup = new AsyncDisposableStack()
    cleanup.defer(() => setFlushing(1))
    await setFlushing(0)
    expect(await recover('weak', url)).toMatch(/^1 .*durability/s)
    expect(await recover('weak', url, '--durability', 'weak')).toMatch(/^0 .*\ncommitted /)
  })

  test('the command accepts PgBouncer only with --proxy', async ({ skip }) => {
    const program = isMysql(server.url) ? undefined : pgBouncerProgram()
    if (program === undefined) return skip()
    const { serving, commit } = await stuckService('proxied')
    await commit(1)
    await serving.stop()
    await using proxy = await startPgBouncer(program, { server: server.url, mode: 'session' })
    expect(await recover('proxied', urlOf(proxy, 'proxied'))).toMatch(/^1 .*proxy/s)
    expect(await recover('proxied', urlOf(proxy, 'proxied'), '--proxy', 'session')).toMatch(/^0 .*\ncommitted /)
  })

  test('R9: a copy stays refused without the original, until the command of its error has run', async () => {
    const url = await createDatabase('copied')
    using _ = collectWarnings() // one process serves both instances
    const errors: string[] = []
    const serveOn = (resource: Database) =>
      defineParticipant({ name: 'copied', resource, operations: { ping() {} } }).serve({
        servers: token('copied'),
        onEvent: (event) => void (event.kind === 'failed' && errors.push(String(event.error))),
      })
    await using live = await serveOn(resourceAt(url))
    await using copy = await clone(server)
    const copyUrl = urlOf(copy, 'copied')
    const resource = resourceAt(copyUrl)
    await using preview = await serveOn(resource)
    await expect.poll(async () => hasCopyMark(await resource.floors())).toBe(true)
    await Promise.all([live.stop(), preview.stop()])

    await using restarted = await serveOn(resourceAt(copyUrl))
    const command = /`verdict (store accept .*?)`/.exec(errors.at(-1) ?? '')?.[1]?.split(' ') ?? []
    const unconfirmed = command.filter((word) => word !== '--yes')
    await expect.poll(() => run('alice', 'status')).toMatch(/marked as a copy.*verdict store accept copied/s)
    onTestFinished(() => void vi.unstubAllEnvs())
    vi.stubEnv('DATABASE_URL', url)
    expect(await runCommand(command)).toMatch(/^0 Nothing was changed.* is not marked/)
    vi.stubEnv('DATABASE_URL', copyUrl)
    expect(await runCommand(unconfirmed)).toMatch(/^5 .*add --yes/)
    expect(restarted.isReady).toBe(false)
    expect(await runCommand(command)).toMatch(/^0 Accepted/)
    await expect.poll(() => restarted.isReady, { timeout: 30_000 }).toBe(true)
  }, 180_000)

  test('the command creates no table in a wrong database', async () => {
    const url = await createDatabase('bare')
    const tables = () => sql(url, 'select count(*) from information_schema.tables')
    const before = await tables()
    expect(await recover('bare', url)).toMatch(/^1 .*does not have Verdict's tables/)
    expect(await runCommand(['store', 'accept', 'bare', '--database', url, '--yes'])).toMatch(/^1 .*does not have/)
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
    const args = ['service', 'recover', 'moving', '--database', url]
    expect(await runWith(losingStoreChecks(1), 'moving', ...args)).toMatch(/^1 .*declared as left/)
    expect(await runWith(losingStoreChecks(Infinity), 'moving', ...args, '--wait', '1')).toMatch(
      /^1 .*has not confirmed/,
    )
    expect(await prepared(url, 'moving')).toBe(1)
    await expect.poll(unsettled).toContain('"moving"')
  })

  test('the command names a wrong token or address, and prints no password', async () => {
    for (const name of ['alice', 'orders'])
      expect(await run(name, 'service', 'recover', 'stock', '--database', server.url)).toMatch(
        /^4 .*service's own token/,
      )
    expect(await recover('stock', 'user:s3cret@db')).toMatch(/^2 (?!.*s3cret).*needs a postgres/s)
    for (const password of ['s3cret#x', 's3cret/x', 's3cret%zz'])
      expect(await recover('stock', urlOf(server, 'missing').replace(/\/\/.*@/, `//localhost:${password}@`))).toMatch(
        /^1 (?!.*s3cret)/s,
      )
    const unknown = Object.assign(new URL(urlOf(server, 'missing')), { password: 's3cret' })
    expect(await recover('stock', unknown.href)).toMatch(/^1 (?!.*s3cret)/s)
  })

  test('the command does not acknowledge an outcome from a promoted copy', async () => {
    const { serving, commit } = await stuckService('promoted')
    await commit(1)
    await serving.stop()
    const url = urlOf(stack.use(await promoteCopy(server)), 'promoted')
    expect(await recover('promoted', url)).toMatch(/^0 .*\ncommitted /)
    expect(await sql(url, 'select id from item')).toEqual([{ id: 1 }])
    expect(await unsettled()).toContain('"promoted"')
  })

  test('the command leaves a branch without an outcome in quarantine after a failover', async () => {
    await replaceBranch('unsure', 'digest')
    const url = urlOf(stack.use(await promoteCopy(server)), 'unsure')
    expect(await recover('unsure', url)).toMatch(/^1 .*\nleft .*quarantined/)
    expect(await prepared(url, 'unsure')).toBe(1)
  })
}
