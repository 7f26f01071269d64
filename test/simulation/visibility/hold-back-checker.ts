import type { Digest, TransactionId } from '@verdict/protocol'
import type { DepartingMessage } from '@verdict/runtime/simulated'
import { readMessage } from '../read-message.ts'
import { services } from './visibility-plan.ts'

/** What the messages have shown of a branch. */
interface Branch {
  /** A repeated vote may know less than the first, and any of them can be counted. */
  readonly votes: Set<'unchanged' | 'locks only' | 'written'>
  hasOutcome: boolean
}

/** Checks that no waiter may release the locks of a branch that has certainly changed nothing (rules R7, R38). */
export class HoldBackChecker {
  readonly violations: string[] = []
  readonly #branches = new Map<string, Branch>()
  readonly #reach: (state: string) => void

  constructor(reach: (state: string) => void) {
    this.#reach = reach
  }

  observe(departing: DepartingMessage): void {
    const message = readMessage(departing)
    const service = services.find((name) => departing.subject.split('.').includes(name))
    const branchOf = ({ id, digest }: { readonly id: TransactionId; readonly digest: Digest }): Branch =>
      this.#branches.getOrInsert(`${id} ${digest} ${service}`, { votes: new Set(), hasOutcome: false })
    if (message?.type === 'outcome') branchOf(message).hasOutcome = true
    if (message?.type === 'vote' && message.vote.kind === 'prepared') {
      const { unchanged, locksOnly } = message.vote
      branchOf(message).votes.add(unchanged ? 'unchanged' : locksOnly ? 'locks only' : 'written')
    }
    if (message?.type !== 'inquiryAnswer' || message.n === undefined) return
    for (const answer of message.answers) {
      const { votes, hasOutcome } = branchOf(answer)
      if (answer.answer !== 'committed' || votes.size !== 1) continue
      if (votes.has('unchanged')) this.violations.push(`R7: a waiter in ${service} may release ${answer.id}.`)
      if (votes.has('locks only') && !hasOutcome) this.#reach('answer overtakes a held outcome')
    }
  }
}
