// The mix `hooks=1`, whose resources have the statement hooks of the SQL resources, so their branches wait for earlier
// commits (rule R38). In the other mixes, the participants rely on the locks of their stores, as they do with LMDB.
import type { Simulation } from '@verdict/runtime/simulated'
import { simulatedResource } from '@verdict/testing'
import { watchedResource } from '../../packages/testing/src/simulated-resource/resource.ts'
import type { Reached } from './coverage-report.ts'
import { readMessage } from './read-message.ts'

export const hooksName = 'hooks'

/** A prepared branch has delayed a call, and the leader has answered a waiting instance in each of two ways. */
export const waitStates: readonly string[] = ['R38 call waited', 'R38 answered pending', 'R38 answered committed']

export function hasHooks(given: readonly (readonly [name: string, value: number])[] = []): boolean {
  return given.some(([name, value]) => name === hooksName && value > 0)
}

export function resourceFactory(withHooks: boolean): typeof simulatedResource {
  return withHooks ? watchedResource : lockingResource
}

const lockingResource: typeof simulatedResource = (...args) => {
  const resource = simulatedResource(...args)
  const start = resource.start.bind(resource)
  resource.start = (context) => start(context).then((facts) => ({ ...facts, readsWaitForPrepared: true }))
  return resource
}

/** Counts in `reached` the `waitStates` that the messages of a simulation show from now on. */
export function countWaits({ network }: Simulation, reached: Reached): void {
  const reach = (state: string): void => {
    if (waitStates.includes(state)) reached.set(state, (reached.get(state) ?? 0) + 1)
  }
  network.observe((departing) => {
    const message = readMessage(departing)
    if (message?.type === 'result' && 'waitedMs' in message.result) reach('R38 call waited')
    if (message?.type === 'inquiryAnswer' && message.n !== undefined)
      for (const { answer } of message.answers) reach(`R38 answered ${answer}`)
  })
}
