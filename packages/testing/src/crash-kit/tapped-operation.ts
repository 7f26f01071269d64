import { AsyncLocalStorage } from 'node:async_hooks'
import { subscribe } from 'node:diagnostics_channel'
import { isJoined } from '@verdict/context'
import { type AnyOperation, defineParticipant, type Participant } from '@verdict/participant'
import { accessOptionsOf, runningOperation } from '@verdict/participant/internal'
import type { TestedParticipant } from './example.ts'
import { newRun, type OperationRun, type Tap } from './operation-run.ts'
import { ofVerdict, tapDelegatedCalls, tapSession } from './tapped-session.ts'

type Schemas = Readonly<Record<string, AnyOperation['input']>>
type Outputs = Readonly<Record<string, unknown>>

export type TappedOperations = Participant<object, Schemas, Outputs>

/** Defines the participant again, with a tap between its operations and their session. */
export function tapOperations(
  tested: TestedParticipant,
  tap: Tap,
  resource: TestedParticipant['resource'] = tested.resource,
): TappedOperations {
  const operations = Object.entries(tested.operations).map(([key, operation]) => [
    key,
    tapOperation(key, operation, tap),
  ])
  return defineParticipant<object, Schemas, Outputs>({
    ...accessOptionsOf(tested),
    name: tested.name,
    resource,
    operations: Object.fromEntries(operations),
  })
}

function tapOperation(key: string, operation: AnyOperation, tap: Tap): AnyOperation {
  return {
    ...operation,
    async run(input, context) {
      const jobKey = runningOperation()?.isDeferred ? String(Reflect.get(context, 'key')) : undefined
      // A call that the example has deferred is skipped, because its effect depends on when it runs.
      if (!tap.watches(key, jobKey)) return jobKey === undefined ? await operation.run(input, context) : undefined
      const run = newRun(Object.keys(context).filter((name) => !ofVerdict.has(name)))
      tap.runs.push(run)
      await tap.reach('called')
      const end = (failed: boolean, result: unknown): void => {
        run.end = { failed, result, pending: run.statements.filter(({ hasEnded }) => !hasEnded) }
      }
      // The connections of the session do not count as the operation's own.
      const tapped = tapSession(context, run, tap, (work) => running.exit(work))
      tapDelegatedCalls(run, tap)
      try {
        const value = await running.run(run, () => operation.run(input, tapped))
        end(false, value)
        await tap.reach('returned')
        return value
      } catch (error) {
        end(true, error)
        throw error
      }
    },
  }
}

const running = new AsyncLocalStorage<OperationRun>()

// Node publishes these events for new connections and requests. The asynchronous context identifies which run began
// them.
subscribe('net.client.socket', () => running.getStore()?.network.add('a separate connection'))
subscribe('http.client.request.start', recordRequest)
subscribe('undici:request:create', recordRequest)

/** Records a request, unless it takes part in the transaction. */
function recordRequest(message: unknown): void {
  const run = running.getStore()
  const request: object = Object(Object(message).request)
  if (run === undefined || isJoined(request)) return
  const host = String(Reflect.get(request, 'origin') ?? Reflect.get(request, 'host') ?? 'somewhere')
  run.network.delete('a separate connection')
  run.network.add(`a request to ${host}`)
}
