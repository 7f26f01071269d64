import { reasonCodes, type Token } from '@verdict/protocol'
import type { DepartingMessage } from '@verdict/runtime/simulated'
import { readMessage } from '../read-message.ts'
import { replayerName } from '../replayer.ts'
import type { System } from '../system.ts'
import { callsOf, delegationWindow, hasCycle, refusalCode } from './call-tree.ts'
import type { TreeRecord } from './chain-checker.ts'

/** The states that histories of call chains count. */
export const chainStates = [
  'trees',
  'trees committed',
  'trees aborted',
  'trees in doubt, or whose owner died',
  'C1 first call delegated',
  'C1 later call delegated',
  'C2 second copy delegated and was released',
  'C2 tree committed after a second copy had delegated',
  'C2 pinned instance lost',
  'C3 delegation repeated',
  'C3 stored result resent',
  'C3 window full',
  'C4 diamond committed',
  'C4 caught refusal aborted the tree',
  'C4 tree committed in one phase',
  'C4 read-only tree',
  'C4 delegated call deferred a call',
  'C5 cycle refused',
  'C5 crossing calls refused',
  'C5 call back into the own branch committed',
  'C5 call back into the branch of tx.local committed',
  'C6 delegation that was not awaited committed',
] as const

type ChainState = (typeof chainStates)[number]

/** An opening whose first call has delegated. */
interface DelegatingOpening {
  readonly id: string
  readonly service: string
  /** Whether the owner has sent it the result of a delegation. */
  isAnswered: boolean
  isReleased: boolean
  hasReturned: boolean
}

/** Counts the states that a history reaches, from its messages and the results of its trees. */
export class ChainCoverage {
  readonly reached = new Map<string, number>()
  readonly #system: System
  readonly #sent = new Set<string>()
  readonly #openings = new Map<Token, DelegatingOpening>()

  constructor(system: System) {
    this.#system = system
    system.simulation.network.observe((message) => this.#departed(message))
  }

  atRest(trees: Iterable<TreeRecord>): void {
    const openings = [...this.#openings.values()]
    const results = this.#system.clients.flatMap((client) => client.results)
    for (const { id, service, isAnswered, isReleased } of openings) {
      const hasLost = !isAnswered && openings.some((one) => one.id === id && one.service === service && one.isAnswered)
      const isCommitted = results.some((result) => result.id === id && result.outcome === 'committed')
      this.#reach('C2 second copy delegated and was released', hasLost && isReleased)
      this.#reach('C2 tree committed after a second copy had delegated', hasLost && isCommitted)
    }
    for (const record of trees) this.#ended(record, openings)
  }

  #ended({ tree, result, hasCaught }: TreeRecord, openings: readonly DelegatingOpening[]): void {
    this.#reach('trees')
    const delegated = callsOf(tree).flatMap((call) => (call.isLocal ? [] : call.calls))
    if (result?.outcome === 'committed') {
      const writers = delegated.filter(({ writes }) => writes)
      const callsBack = tree.own?.writes === true && writers.some(({ to }) => to === tree.owner)
      const isDiamond = writers.some((one) => writers.some(({ to, from }) => to === one.to && from !== one.from))
      const defers = delegated.some(({ defersTo }) => defersTo !== undefined)
      this.#reach('trees committed')
      this.#reach('C4 diamond committed', isDiamond)
      this.#reach('C4 tree committed in one phase', writers.length > 0 && result.path === 'lone')
      this.#reach('C4 read-only tree', delegated.length > 0 && result.path === 'read-only')
      this.#reach('C4 delegated call deferred a call', defers)
      this.#reach('C5 call back into the own branch committed', callsBack && tree.own?.isLocal === false)
      this.#reach('C5 call back into the branch of tx.local committed', callsBack && tree.own?.isLocal === true)
      this.#reach(
        'C6 delegation that was not awaited committed',
        writers.some(({ isAwaited }) => !isAwaited),
      )
    } else if (result?.outcome === 'aborted') {
      const { code, participant, message } = result.reason
      const isPinned = openings.some(
        ({ id, service, isAnswered, hasReturned }) =>
          id === result.id && service === participant && isAnswered && !hasReturned,
      )
      this.#reach('trees aborted')
      this.#reach('C2 pinned instance lost', isPinned && code === reasonCodes.instanceGone)
      this.#reach('C4 caught refusal aborted the tree', hasCaught && code === refusalCode)
      this.#reach(
        hasCycle(tree) ? 'C5 cycle refused' : 'C5 crossing calls refused',
        code === reasonCodes.nestedCall && message.includes('cycle'),
      )
    } else this.#reach('trees in doubt, or whose owner died')
  }

  #departed(departing: DepartingMessage): void {
    const message = departing.from === replayerName ? undefined : readMessage(departing)
    if (message?.type !== 'result' && message?.type !== 'relayed' && message?.type !== 'release') return
    const { id, token } = message
    if (token === undefined) return
    const opening = this.#openings.get(token)
    if (message.type === 'release') {
      if (opening !== undefined) opening.isReleased = true
    } else if (message.type === 'relayed') {
      if (opening !== undefined) opening.isAnswered = true
      this.#reach('C3 stored result resent', this.#isRepeated(`delegated ${token} ${message.n} ${message.k}`))
    } else if (message.result.kind === 'relay') {
      const { k, confirmed } = message.result
      const service = departing.from.replace(/-\d+$/, '')
      if (opening === undefined && message.n === 1)
        this.#openings.set(token, { id, service, isAnswered: false, isReleased: false, hasReturned: false })
      if (this.#isRepeated(`delegation ${token} ${message.n} ${k}`)) this.#reach('C3 delegation repeated')
      else {
        this.#reach(message.n === 1 ? 'C1 first call delegated' : 'C1 later call delegated')
        // Only a delegation that had to wait for the window is sent after others were confirmed.
        this.#reach('C3 window full', k === delegationWindow + 1 && confirmed > 0)
      }
    } else if (message.result.kind === 'value' && opening !== undefined) opening.hasReturned = true
  }

  #isRepeated(message: string): boolean {
    const isKnown = this.#sent.has(message)
    this.#sent.add(message)
    return isKnown
  }

  #reach(state: ChainState, isReached = true): void {
    if (isReached) this.reached.set(state, (this.reached.get(state) ?? 0) + 1)
  }
}
