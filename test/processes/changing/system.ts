import { execFile } from 'node:child_process'
import { chownSync, mkdtempDisposableSync, mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { connect, type Verdict } from '@verdict/client'
import { expect } from 'vitest'
import { startNats } from '../../../infra/servers/nats.ts'
import {
  type PostgresOptions,
  type PostgresServer,
  postgresPrograms,
  startPostgres,
  unprivilegedAccount,
} from '../../../infra/servers/postgres.ts'
import { nodeCommand, Process } from '../../../infra/servers/process.ts'
import { query } from '../../../infra/servers/query.ts'
import { until } from '../../../infra/servers/until.ts'
import { replicaInGroup } from '../../../infra/servers/verdict.ts'
import { exitCodes } from '../../../packages/admin/src/process/exit-codes.ts'
import { verdictUnder } from '../../../packages/cli/test/replica/replica.ts'
import { documentedCommands, documentedScript } from '../end-to-end/documented-commands.ts'
import { Address } from './address.ts'
import { Load } from './load.ts'
import type { Site } from './mishaps.ts'
import { tables } from './tables.ts'

export const names = ['orders', 'payments'] as const
export type Name = (typeof names)[number]

const scriptTimeoutMs = 120_000 // pg_upgrade needs a few seconds on an idle machine
const checkMs = 10_000 // for which an operator repeats a check that prints `f`

/** A command or a check of the page has failed, or a service has refused to start. The operator does not continue. */
export class Stopped extends Error {}

/** A participant with one instance, and the server that it used at first. */
interface Bank {
  readonly service: Process
  readonly address: Address
  readonly old: PostgresServer
}

interface Status {
  readonly replicas: readonly { readonly unsettled: number; readonly underway: number }[]
}

/** The URL of a bank's database on a server. */
export const at = ({ port }: { readonly port: number }, name: Name) => ({
  url: `postgres://postgres@127.0.0.1:${port}/${name}`,
})

/**
 * NATS, one replica, and two banks that each have their own PostgreSQL server. All are processes, and the client runs
 * in this one.
 */
export class System implements AsyncDisposable {
  readonly load: Load = new Load()
  /** The variables that the page's commands use. */
  readonly variables: Record<string, string> = {}
  /**
   * Whether the operator is interrupted after the first command of each block of the page, then runs the whole block,
   * and finally repeats it. Commands that were already done may fail then, which the operator ignores.
   */
  isClumsy = false
  readonly #stack = new AsyncDisposableStack()
  readonly #root = this.#stack.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-changing-'))).path
  readonly groupFolder: string = join(this.#root, 'group')
  readonly backupFolder: string = join(this.#root, 'backup')
  readonly #banks = new Map<Name, Bank>()
  #natsUrl = ''
  #replica: Process | undefined
  #client: Verdict | undefined

  /** Starts everything, and returns when transfers commit. */
  async start(settings: (name: Name) => Readonly<Record<string, string>> = () => ({})): Promise<void> {
    giveToServer(this.#root)
    this.#natsUrl = this.#stack.use(await startNats()).url
    await this.verdict('group', 'init', '--name', 'main', '--replicas', 'n1', '--folder', this.groupFolder)
    await Promise.all([this.startReplica(), ...names.map((name) => this.#addBank(name, settings(name)))])
    await Promise.all(names.map((name) => this.startService(name)))
    await this.startLoad()
    await this.load.seeSeveral('committed')
    // A service that has started before the group's first entry is recorded only with its next periodic check (R9).
    await Promise.all(names.map((name) => until(() => this.#hasRecordedStore(name))))
  }

  /** Without `--yes`, the command only shows the recorded store. */
  async #hasRecordedStore(name: Name): Promise<boolean> {
    const { code } = await verdictUnder(this.#environment, 'store', 'moved', name, '--by', 'ada', '--because', 'a look')
    return code === exitCodes.unsafe
  }

  bank(name: Name): Bank {
    const bank = this.#banks.get(name)
    if (bank === undefined) throw new Error('The system has not been started.')
    return bank
  }

  get client(): Verdict {
    if (this.#client === undefined) throw new Error('The load has not been started.')
    return this.#client
  }

  get site(): Site {
    return { folder: this.#root, addressFor: async () => this.#natsUrl, status: () => this.verdict('status') }
  }

  /** Makes a folder in which a database server may write. */
  newFolder(): string {
    return giveToServer(mkdtempSync(join(this.#root, 'folder-')))
  }

  async startServer(options: PostgresOptions = {}): Promise<PostgresServer> {
    const settings = { shared_buffers: '16MB', ...options.settings }
    const server = await startPostgres({ folder: this.newFolder(), ...options, settings })
    this.#stack.defer(() => server.kill().then(() => server.stop()))
    return server
  }

  async startReplica(): Promise<void> {
    const replica = this.#stack.use(replicaInGroup(this.groupFolder, 'n1', this.#environment))
    this.#replica = replica
    await replica.start()
  }

  async stopReplica(): Promise<void> {
    await this.#replica?.stop()
  }

  /** Starts a bank's instance, unless it is running. @throws Stopped with its output if it ends instead. */
  async startService(name: Name): Promise<void> {
    const { service } = this.bank(name)
    if (service.isRunning) return
    await service.start().catch((error: unknown) => {
      throw new Stopped(String(error))
    })
  }

  async startLoad(): Promise<void> {
    this.#client = await connect({ servers: this.#natsUrl, owner: 'teller' })
    this.load.start(this.#client)
  }

  async stopLoad(): Promise<void> {
    await this.load.stop()
    await this.#client?.close()
    this.#client = undefined
  }

  /** Runs shell code as the user of the database servers, and returns its output. @throws Stopped if it fails. */
  async shell(script: string, variables: Readonly<Record<string, string>> = {}): Promise<string> {
    const env = { PATH: `${postgresPrograms()}:/usr/bin:/bin`, ...this.variables, ...variables }
    const options = { env, cwd: this.#root, timeout: scriptTimeoutMs, ...unprivilegedAccount() }
    try {
      return (await promisify(execFile)('sh', ['-ec', script], options)).stdout
    } catch (error) {
      throw new Stopped(`${String(error)}\n${(error as { readonly stdout?: string }).stdout}`)
    }
  }

  /** Runs the commands under a marker of the manual. @throws Stopped if one fails. */
  async follow(marker: string, variables: Readonly<Record<string, string>> = {}): Promise<void> {
    const script = documentedScript(marker)
    if (!script.startsWith('verdict ')) {
      if (!this.isClumsy) return void (await this.shell(script, variables))
      const [first = ''] = script.includes('<<') ? [] : script.replaceAll('\\\n', '').split('\n')
      await this.shell(first, variables)
      return void (await this.shell(`set +e\n${script}\n${script}\ntrue`, variables))
    }
    const local = (word: string): string =>
      word.replace(/^\/backup\/[^/]+/, this.backupFolder).replace('/var/lib/verdict', this.groupFolder)
    for (const [, ...words] of documentedCommands(marker)) {
      await this.verdict(...words.map(local))
      if (this.isClumsy) await verdictUnder(this.#environment, ...words.map(local))
    }
  }

  /** Repeats the commands under a marker until they all print `t`. @throws Stopped if they do not. */
  async check(marker: string): Promise<void> {
    const passes = async (): Promise<boolean> => /^(t\n)+$/.test(await this.shell(documentedScript(marker)))
    await until(passes, checkMs).catch((error: unknown) => {
      throw error instanceof Stopped ? error : new Stopped(`${marker} prints f`)
    })
  }

  /** Runs the command line tool, and returns its output. @throws Stopped if it fails. */
  async verdict(...words: string[]): Promise<string> {
    const { code, out, err } = await verdictUnder(this.#environment, ...words)
    if (code !== 0) throw new Stopped(`verdict ${words.join(' ')} ended with ${code}: ${out}${err}`)
    return out
  }

  /**
   * Runs `meanwhile` while `payments` has a branch in doubt, because it has voted for a transfer and `orders` is kept
   * from voting. The transfer commits afterwards.
   */
  async whileInDoubt(meanwhile: () => unknown): Promise<void> {
    const orders = at(this.bank('orders').address, 'orders')
    const payments = at(this.bank('payments').address, 'payments')
    await this.load.stop()
    await until(async () => (await query(payments, 'select from pg_prepared_xacts')).length === 0)
    await query(orders, 'insert into closed default values')
    const transfer = this.load.transfer(this.client, 'orders', 9, 60_000)
    await until(async () => (await query(payments, 'select from pg_prepared_xacts')).length > 0)
    // The instance replies to this after it has sent its vote.
    await until(async () => /^payments +\w+ +1 +\w+ +\d+ +1 /m.test(await this.verdict('status')))
    await meanwhile()
    await query(orders, 'delete from closed')
    expect(await transfer).toMatchObject({ outcome: 'committed' })
    this.load.start(this.client)
  }

  /** Pauses the load, and runs `meanwhile` when every transfer has been acknowledged by both banks. */
  async whileSettled(meanwhile: () => unknown): Promise<void> {
    await this.load.stop()
    await until(async () => {
      const { replicas } = JSON.parse(await this.verdict('status', '--json')) as Status
      return replicas.every(({ unsettled, underway }) => unsettled === 0 && underway === 0)
    })
    await meanwhile()
    this.load.start(this.client)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stopLoad()
    await this.#stack.disposeAsync()
  }

  get #environment(): Record<string, string> {
    const urls = [...this.#banks].map(([name, { address }]) => [
      `${name.toUpperCase()}_DATABASE_URL`,
      at(address, name).url,
    ])
    return {
      PATH: postgresPrograms(),
      VERDICT_NATS_URL: this.#natsUrl,
      VERDICT_DATA_FOLDER: join(this.groupFolder, 'n1'),
      VERDICT_GROUP_FILE: join(this.groupFolder, 'manifest.json'),
      ...Object.fromEntries(urls),
    }
  }

  async #addBank(name: Name, settings: Readonly<Record<string, string>>): Promise<void> {
    const old = await this.startServer({ settings })
    await query(old, `create database ${name}`)
    await query(at(old, name), tables)
    const address = this.#stack.use(await Address.of(old))
    const service = new Process({
      name,
      command: nodeCommand('test/processes/end-to-end/rolling/serve.ts'),
      environment: { VERDICT_NATS_URL: this.#natsUrl, BANK: name, DATABASE_URL: at(address, name).url },
      logFolder: this.#root,
    })
    this.#stack.defer(() => service.kill())
    this.#banks.set(name, { service, address, old })
  }
}

function giveToServer(folder: string): string {
  const account = unprivilegedAccount()
  if (account !== undefined) chownSync(folder, account.uid, account.gid)
  return folder
}
