import type { RequestListener } from 'node:http'
import { readRequestHead } from '@verdict/context'
import { type CallContext, defineParticipant, outside, Refusal } from '@verdict/participant'
import { everyCaller } from '@verdict/participant/internal'
import { describeError, type Operation, reasonCodes } from '@verdict/protocol'
import { httpOperation } from '@verdict/protocol/internal'
import type { ServedParticipant } from '../in-process.ts'
import { memoryResource } from '../memory-resource.ts'
import type { SimulatedDatabase } from '../simulated-resource/database.ts'
import type { CrashPoint } from './crash-point.ts'
import type { Example } from './example.ts'

/** The operation with which the stand-in for the `caller` makes the example call. */
export const callExample = 'crash-kit-call'

/** Returns the name of the stand-in for a call: the operation, or the method and the path of a request. */
export function standInName({ name, args }: Operation): string {
  const head = name === httpOperation ? readRequestHead(Buffer.from(args)) : undefined
  return head === undefined ? name : requestName(head.method, head.target)
}

function requestName(method = '', target = ''): string {
  return `${method} ${target.replace(/\?.*/, '')}`
}

/** Returns the refusal of a call that has no stand-in, or undefined if it has one. */
export function refuseMissing(
  { standIns }: Pick<Example, 'standIns'>,
  called: string,
  name: string,
): Refusal | undefined {
  if (standIns?.[called]?.[name] !== undefined) return undefined
  const message = `The operation has called ${called}.${name}, which has no stand-in. Add one to the options of crashTest: standIns: { '${called}': { '${name}': () => … } }.`
  return new Refusal(reasonCodes.unknownOperation, message)
}

/** Returns the error with which a service answers its calls now, instead of running its stand-ins. */
export type Refuses = (service: string) => Refusal | undefined

/** Returns the error of a service that refuses or is down at a crash point. */
export function refusalAt(
  { refusing, down }: Pick<CrashPoint, 'refusing' | 'down'>,
  service: string,
): Refusal | undefined {
  if (service === down) return new Refusal(reasonCodes.unreachable, 'The crash kit has stopped this service.', true)
  return service === refusing ? new Refusal('crash-kit', 'The crash kit has refused this call.') : undefined
}

interface StandIns extends Pick<Example, 'standIns'> {
  readonly refuses: Refuses
}

/**
 * Returns the result of a stand-in.
 * @throws Refusal
 */
export async function callStandIn(all: StandIns, called: string, name: string, input?: unknown): Promise<unknown> {
  const refusal = all.refuses(called)
  if (refusal !== undefined) throw refusal
  try {
    return await outside(() => all.standIns?.[called]?.[name]?.(input as never))
  } catch (error) {
    if (error instanceof Refusal) throw error
    throw new Refusal(reasonCodes.operationFailed, `The stand-in for ${called}.${name} failed: ${describeError(error)}`)
  }
}

/**
 * Defines the services around the tested one: those that it calls, and its `caller`.
 * @param callLog gets a row in the branch of each call. Without it, the services only read.
 */
export function defineStandIns(
  example: Example,
  tested: string,
  refuses: Refuses,
  callLog?: SimulatedDatabase,
): ServedParticipant[] {
  let calls = 0
  const { standIns = {}, caller = tested, call } = example
  const forward = (input: unknown, { on }: CallContext): unknown => on(tested)[call.operation]?.(input)
  const services = new Set([...Object.keys(standIns), caller]).difference(new Set([tested]))
  return Array.from(services, (service) => {
    const answer = (name: string, input?: unknown): Promise<unknown> =>
      callStandIn({ standIns, refuses }, service, name, input)
    const { requests, operations = [] } = Object.groupBy(namesOf(standIns[service] ?? {}), (name) =>
      name.includes(' /') ? 'requests' : 'operations',
    )
    const answers = operations.map((name) => [name, (input: unknown) => answer(name, input)] as const)
    return defineParticipant({
      name: service,
      resource: memoryResource(callLog),
      callers: everyCaller,
      async around({ context }, run) {
        if (callLog !== undefined) await context.table.put(`call ${++calls}`, service)
        return await run()
      },
      operations: { ...Object.fromEntries(answers), [callExample]: forward },
      ...(requests && { http: { server: respondWith(answer), routes: ['* /*'] } }),
    })
  })
}

/** Returns the names of a service's stand-ins, including the methods of its class. */
function namesOf(standIns: object | null): string[] {
  if (standIns === null || standIns === Object.prototype) return []
  const own = Object.getOwnPropertyNames(standIns).filter((name) => name !== 'constructor')
  return [...own, ...namesOf(Object.getPrototypeOf(standIns))]
}

function respondWith(answer: (name: string) => Promise<unknown>): RequestListener {
  return ({ method, url }, response) => {
    answer(requestName(method, url))
      .then((value) => response.setHeader('Content-Type', 'application/json').end(JSON.stringify(value ?? null)))
      .catch((error: Error) => response.destroy(error))
  }
}
