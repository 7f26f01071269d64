import { reasonCodes } from '@verdict/protocol'
import { httpOperation, isWithoutArguments, offerOperation } from '@verdict/protocol/internal'
import type { DepartingMessage } from '@verdict/runtime/simulated'
import type { System } from '../system.ts'
import type { TreeRecord } from './chain-checker.ts'
import { readOpeningRequest } from './http-faults.ts'

/** The states that histories of HTTP requests count. */
export const httpStates = [
  'trees committed',
  'trees aborted',
  'H11 request sent by the owner',
  'H11 request delegated',
  'H11 committed after a reminder',
  'H11 committed after a lost request was sent again',
  'H11 committed after another instance was chosen',
  'H11 chosen instance lost',
  'R5 request given up before its response',
] as const

type HttpState = (typeof httpStates)[number]

/** Counts the states that a history reaches, from its messages and the results of its trees. */
export class HttpCoverage {
  readonly reached = new Map<string, number>()
  readonly #system: System
  /** The subject to which each request was last sent, by its transaction and service. */
  readonly #subjects = new Map<string, string>()
  /** States that count if the transaction commits. */
  readonly #onCommit: { readonly id: string; readonly state: HttpState }[] = []

  constructor(system: System) {
    this.#system = system
    system.simulation.network.observe((message) => this.#departed(message))
  }

  atRest(trees: Iterable<TreeRecord>): void {
    const results = this.#system.clients.flatMap((client) => client.results)
    for (const { id, state } of this.#onCommit)
      if (results.some((result) => result.id === id && result.outcome === 'committed')) this.#reach(state)
    for (const { result } of trees) {
      if (result?.outcome === 'committed') this.#reach('trees committed')
      if (result?.outcome !== 'aborted') continue
      this.#reach('trees aborted')
      const { code, operation } = result.reason
      if (code === reasonCodes.instanceGone && operation === httpOperation) this.#reach('H11 chosen instance lost')
    }
  }

  #departed(departing: DepartingMessage): void {
    const call = readOpeningRequest(departing)
    if (call === undefined || call.operation === offerOperation) return
    const { id, args, via, leftMs } = call
    if (leftMs === 0 && departing.subject.includes('.all.')) {
      this.#reach('R5 request given up before its response')
      return
    }
    if (isWithoutArguments(args)) {
      this.#onCommit.push({ id, state: 'H11 committed after a reminder' })
      return
    }
    const key = `${id} ${/Host: (\S+)/.exec(Buffer.from(args).toString())?.[1]}`
    const before = this.#subjects.get(key)
    this.#subjects.set(key, departing.subject)
    if (before === undefined) this.#reach(via === undefined ? 'H11 request sent by the owner' : 'H11 request delegated')
    else if (before === departing.subject)
      this.#onCommit.push({ id, state: 'H11 committed after a lost request was sent again' })
    else this.#onCommit.push({ id, state: 'H11 committed after another instance was chosen' })
  }

  #reach(state: HttpState): void {
    this.reached.set(state, (this.reached.get(state) ?? 0) + 1)
  }
}
