import type { TransactionId } from '@verdict/protocol'
import { describeList, describeResult, type ListName } from './describe-message.ts'
import { advanceRun, newRun, type Plan, type Run, type RunEvent } from './run.ts'
import type { Send } from './service.ts'

/** A client of a transcript, with one run of the transaction. */
export class Client {
  readonly name: string
  readonly run: Run
  isAlive = true
  readonly #plan: Plan
  readonly #listName: ListName
  readonly #show: (line: string) => void

  constructor(name: string, run: number, plan: Plan, listName: ListName, show: (line: string) => void) {
    this.name = name
    this.run = newRun(run)
    this.#plan = plan
    this.#listName = listName
    this.#show = show
  }

  /** The result that the client can return to its caller. */
  get knows(): string {
    return this.isAlive ? `knows: ${describeResult(this.run.finalResult)}` : 'is gone'
  }

  take(event: RunEvent, id: TransactionId, send: Send): void {
    const { sealed: sealedBefore, finalResult: resultBefore } = this.run
    let shown = sealedBefore
    advanceRun(this.run, event, id, this.#plan, (mail) => {
      const { sealed } = this.run
      if (sealed !== undefined && sealed !== shown)
        this.#show(`${this.name} seals ${this.#listName(sealed.digest)}: ${describeList(sealed.list)}`)
      shown = sealed
      send(this.name, mail)
    })
    if (this.run.finalResult !== resultBefore) this.#show(`${this.name} ${this.knows}`)
  }
}
