/**
 * A service whose deferred calls fail, and the command line. This file also runs on the sources of the last release.
 */
import { type Contract, connect } from '@verdict/client'
import { lmdb } from '@verdict/lmdb'
import { mysql } from '@verdict/mysql'
import { defineParticipant, type Resource } from '@verdict/participant'
import { postgres } from '@verdict/postgres'
import { namespace, ownerName } from '@verdict/protocol'
import { connectNats, systemClock, systemRandom } from '@verdict/runtime'
import { GroupClient } from '../../../packages/admin/src/requests/group-client.ts'
import { runProgram } from '../../../packages/cli/src/program.ts'

export const smtpError = 'SMTP 550: "zoë" has no mailbox 📪'

export type OperatedOutbox = {
  /** Starts the service `mailer` on a database URL or an LMDB folder. */
  start(database: string): Promise<true>
  stop(): Promise<true>
  /** Defers a call that fails, and returns its key. */
  defer(delayMs: number): Promise<string>
  /** Runs a command, and returns what it has printed as JSON. */
  run(...args: string[]): Promise<Record<string, unknown>>
}

export function resourceAt(database: string): Resource<object> {
  if (database.startsWith('postgres')) return postgres({ connectionString: database })
  if (database.startsWith('mysql')) return mysql({ uri: database, allowRepeatableRead: true })
  return lmdb({ path: database, durability: 'weak' })
}

export async function operateOutbox(servers: string, end: AsyncDisposableStack): Promise<OperatedOutbox> {
  const world = { clock: systemClock, random: systemRandom, bus: end.use(await connectNats({ servers, name: 'cli' })) }
  const client = end.use(await connect({ servers, owner: 'shop' }))
  const operations = {
    send(): void {
      throw new Error(smtpError)
    },
  }
  let service: { stop(): Promise<unknown> } | undefined
  end.defer(async () => void (await service?.stop()))
  return {
    async start(database) {
      const mailer = defineParticipant({
        name: 'mailer',
        resource: resourceAt(database),
        operations,
        callers: ['shop'],
      })
      service = await mailer.serve({ servers, onEvent() {} })
      return true
    },
    async stop() {
      await service?.stop()
      return true
    },
    async defer(delayMs) {
      const { receipt } = await client.transaction(
        (tx) => void tx.after<Contract<{ send(): void }>>('mailer', { delayMs }).send(),
        {
          wait: 'applied',
        },
      )
      return `${receipt.id}.1`
    },
    async run(...args) {
      const printed: string[] = []
      await runProgram([...args, '--json'], '1.2.3', {
        terminal: { out: (text) => void printed.push(text), err() {}, paint: (_, text) => text },
        wallMs: () => Date.now(),
        random: systemRandom,
        withGroupClient: (_, use) => use(new GroupClient(world, namespace(), ownerName('cli'))),
      })
      return JSON.parse(printed.join('') || '{}') as Record<string, unknown>
    },
  }
}

if (import.meta.main) {
  const commands = await operateOutbox(process.argv[2] ?? '', new AsyncDisposableStack())
  process.on('message', ([name, ...args]: [keyof OperatedOutbox, ...unknown[]]) => {
    const answer: Promise<unknown> = Reflect.apply(commands[name], undefined, args)
    void answer.then((value) => process.send?.(value))
  })
  console.log('ready')
}
