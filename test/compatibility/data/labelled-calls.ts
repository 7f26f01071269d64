/** Two services that pass a labelled call to each other. This file also runs on the sources of the last release. */
import { type Contract, connect } from '@verdict/client'
import { connectCallPassing } from '@verdict/client/internal'
import { type DeferringContext, defineParticipant, refuse } from '@verdict/participant'
import { provideCallPassing } from '@verdict/participant/internal'
import { type OperatedOutbox, operateOutbox, resourceAt } from './operated-outbox.ts'

provideCallPassing(connectCallPassing)

type Steps = Contract<{ begin(): void; charge(): void; cancel(): void }>

export type LabelledCalls = Pick<OperatedOutbox, 'run'> & {
  /** Starts a service on a database URL or an LMDB folder. With `isDown`, its operations fail at their only attempt. */
  start(name: string, database: string, isDown: boolean): Promise<true>
  stop(name: string): Promise<true>
  /** Defers `payouts.begin`, which defers `cards.charge`. That refuses, and its compensation `payouts.cancel` fails. */
  defer(transaction: object, call: object): Promise<true>
}

export async function labelCalls(servers: string, end: AsyncDisposableStack): Promise<LabelledCalls> {
  const outboxCommands = await operateOutbox(servers, end)
  const client = end.use(await connect({ servers, owner: 'shop' }))
  const services = new Map<string, { stop(): Promise<unknown> }>()
  end.defer(async () => void (await Promise.all(services.values().map((service) => service.stop()))))
  return {
    run: (...args) => outboxCommands.run(...args),
    async start(name, database, isDown) {
      const operations = {
        begin(_: undefined, { after }: DeferringContext): void {
          if (isDown) throw new Error('The provider is down.')
          after<Steps>('cards', { otherwise: client.call<Steps>('payouts').cancel() }).charge()
        },
        charge(): void {
          throw isDown ? new Error('The provider is down.') : refuse('declined')
        },
        cancel(): void {
          throw new Error('The payout cannot be cancelled.')
        },
      }
      const outbox = { begin: { attempts: 1 }, charge: { attempts: 1 }, cancel: { attempts: 1 } }
      const callers = ['shop', 'payouts', 'cards']
      const service = defineParticipant({ name, resource: resourceAt(database), operations, outbox, callers })
      services.set(name, await service.serve({ servers, onEvent() {} }))
      return true
    },
    async stop(name) {
      await services.get(name)?.stop()
      return true
    },
    async defer(transaction, call) {
      await client.transaction((tx) => void tx.after<Steps>('payouts', call).begin(), transaction)
      return true
    },
  }
}

if (import.meta.main) {
  const commands = await labelCalls(process.argv[2] ?? '', new AsyncDisposableStack())
  process.on('message', ([name, ...args]: [keyof LabelledCalls, ...unknown[]]) => {
    const answer: Promise<unknown> = Reflect.apply(commands[name], undefined, args)
    void answer.then((value) => process.send?.(value))
  })
  console.log('ready')
}
