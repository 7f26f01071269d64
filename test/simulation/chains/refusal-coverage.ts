import { readMessage } from '../read-message.ts'
import type { System } from '../system.ts'
import { callsOf, refusalCode } from './call-tree.ts'
import type { TreeRecord } from './chain-checker.ts'

/** The states that histories of allowed refusals count. */
export const refusalStates = [
  'C8 undone write committed nothing',
  'C8 undone request committed nothing',
  'C8 operation survived a refusal',
  'C8 call was undone after its own call',
  'C8 branch committed beside an undone call',
  'C8 refusal repeated',
  'C8 allowed refusal aborted the tree',
] as const

/** Counts those states, from the messages of a history and the results of its trees. */
export class RefusalCoverage {
  readonly reached = new Map<string, number>()

  constructor({ simulation }: System) {
    const sent = new Set<string>()
    simulation.network.observe((departing) => {
      const message = readMessage(departing)
      if (message?.type !== 'result' || !('refusal' in message.result)) return
      const reply = `${message.token} ${message.n}`
      this.#reach('C8 refusal repeated', sent.has(reply))
      sent.add(reply)
    })
  }

  atRest(trees: Iterable<TreeRecord>): void {
    for (const { tree, result } of trees) {
      const calls = callsOf(tree)
      const refused = calls.filter(({ refuses }) => refuses)
      const isRefused = result?.outcome === 'aborted' && result.reason.code === refusalCode
      this.#reach('C8 allowed refusal aborted the tree', isRefused && refused.every(({ isAllowed }) => isAllowed))
      if (result?.outcome !== 'committed') continue
      for (const { to, from, writes, isHttp, calls: below } of refused) {
        const hasAccepted = calls.some((call) => call.to === to && call.writes && !call.refuses)
        this.#reach('C8 undone write committed nothing', writes)
        this.#reach('C8 undone request committed nothing', writes && isHttp)
        this.#reach('C8 operation survived a refusal', from !== tree.owner)
        this.#reach('C8 call was undone after its own call', below.length > 0)
        this.#reach('C8 branch committed beside an undone call', writes && hasAccepted)
      }
    }
  }

  #reach(state: (typeof refusalStates)[number], isReached: boolean): void {
    if (isReached) this.reached.set(state, (this.reached.get(state) ?? 0) + 1)
  }
}
