import { type BranchList, digestOf, type InstanceId, type Operation, type Reason } from '@verdict/protocol'
import { expect } from 'vitest'
import type { Branch, BranchEffect, BranchEvent, BranchLimits, SealedList } from '../src/core/branch.ts'
import { advanceBranch, newBranch, newOneShot } from '../src/core/branch.ts'
import type { PrepareResult } from '../src/core/row.ts'
import { calledList, id, instanceOf, nonceOf, oneShotList, payloadOf, tokenOf } from './names.ts'

export const limits: BranchLimits = {
  graceMs: 2_000,
  idleMs: 30_000,
  inquireAfterMs: 5_000,
  maxWaitingCalls: 4,
  maxKeptBytes: 64,
}
export const here = instanceOf(1)
export const token = tokenOf(1)
export const nonce = nonceOf(1)
export const leftMs = 10_000
export const inbox = 'an inbox'
export const debit: Operation = { name: 'debit', args: payloadOf({ cents: 1 }) }
export const value = (of: unknown) => ({ kind: 'value', value: payloadOf(of) }) as const
export const failed: Reason = { code: 'insufficient-funds', message: 'no', retryable: false }

/** A branch under test: `on` sends it an event, and returns the effects. */
export class Harness {
  nowMs = 0
  readonly branch: Branch
  readonly effects: BranchEffect[]
  #request = 1

  constructor(begun: { branch: Branch; effects: BranchEffect[] }) {
    this.branch = begun.branch
    this.effects = begun.effects
  }

  /** The effects of one event. Their data is left out where the kind is enough. */
  on(event: BranchEvent): BranchEffect[] {
    return advanceBranch(this.branch, event, this.nowMs, limits)
  }

  call(n: number, by = token): BranchEffect[] {
    this.#request += 1
    return this.on({
      kind: 'called',
      token: by,
      call: { n, operation: debit, leftMs, replyTo: { inbox, request: this.#request } },
    })
  }

  firstCall(by = nonce): BranchEffect[] {
    this.#request += 1
    return this.on({
      kind: 'first-called',
      nonce: by,
      call: { n: 1, operation: debit, leftMs, replyTo: { inbox, request: this.#request } },
    })
  }

  ran(n: number, of: unknown = n): BranchEffect[] {
    return this.on({ kind: 'ran', n, result: value(of) })
  }

  prepare(list: BranchList, at: InstanceId = here): BranchEffect[] {
    const [listed] = list
    if (listed === undefined) throw new Error('the list is empty')
    const named = listed.kind === 'called' && listed.instance === at
    return this.on({ kind: 'prepare-requested', sealed: seal(list), listed, named })
  }

  prepared(kind: Exclude<PrepareResult['kind'], 'refused'> = 'prepared'): BranchEffect[] {
    return this.on({ kind: 'prepare-ended', result: { kind } })
  }
}

export const seal = (list: BranchList): SealedList => ({ list, digest: digestOf(id, list) })

export function called(): Harness {
  const replyTo = { inbox, request: 1 }
  return new Harness(
    newBranch({ id, token, nonce, trace: undefined }, { n: 1, operation: debit, leftMs, replyTo }, 0, limits),
  )
}

export function openWithOneCall(): Harness {
  const harness = called()
  harness.on({ kind: 'opened' })
  harness.ran(1)
  return harness
}

export function oneShot(count: number): Harness {
  const operations = Array.from({ length: count }, () => debit)
  const opening = { id, token, trace: undefined, readOnly: false, onePhase: undefined }
  return new Harness(newOneShot(opening, seal(oneShotList(operations)), operations, leftMs, 0))
}

export const answers = (effects: readonly BranchEffect[]) =>
  effects.flatMap((effect) => (effect.kind === 'answer' ? [effect.result] : []))
export const votes = (effects: readonly BranchEffect[]) =>
  effects.flatMap((effect) => (effect.kind === 'vote' ? [effect.vote] : []))
export const kinds = (effects: readonly BranchEffect[]) => effects.map(({ kind }) => kind)
export const refusedAs = (code: string) => ({ kind: 'refused', reason: expect.objectContaining({ code }) })
export const list = (calls: number, of = token) => calledList(here, of, calls)
