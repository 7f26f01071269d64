// Programs with calls in `allowRefusal` (rule C8). The shop calls both services, and the wallet calls the bank.
import { randomNumbers } from '../generator.ts'

export type Service = 'wallet' | 'bank'

/** A call, with the steps that the called service runs before it accepts or refuses. */
export interface Call {
  readonly kind: 'call'
  readonly id: number
  readonly to: Service
  readonly steps: readonly Step[]
  readonly isHttp: boolean
  readonly isAllowed: boolean
  readonly refuses: boolean
}

export type Step =
  | Call
  /** `book` writes through a function. `duplicate` fails, and its error is caught. */
  | { readonly kind: 'note' | 'add' | 'read' | 'book' | 'duplicate' | 'afterCommit'; readonly id: number }
  | { readonly kind: 'sql'; readonly id: number; readonly text: string }
  /** An inner transaction of the library. */
  | { readonly kind: 'commit' | 'rollback'; readonly id: number; readonly steps: readonly Step[] }

export interface Program {
  readonly calls: readonly Call[]
  readonly isSerializable: boolean
}

export function generate(seed: string): Program {
  const below = randomNumbers(seed)
  let ids = 0
  const some = <T>(most: number, draw: () => T): T[] => Array.from({ length: 1 + below(most) }, draw)
  const statement = (): Step => {
    const kind = (['note', 'add', 'add', 'read', 'read', 'book'] as const)[below(6)] ?? 'read'
    return { kind, id: ++ids }
  }
  /** After a failed statement, PostgreSQL accepts only a rollback. */
  const failure = (isUndone: boolean): Step[] => (isUndone && below(4) === 0 ? [{ kind: 'duplicate', id: ++ids }] : [])
  const step = (service: Service): Step => {
    const choice = below(8)
    if (choice === 0) return { kind: 'afterCommit', id: ++ids }
    if (choice === 1) return { kind: 'commit', id: ++ids, steps: some(2, statement) }
    if (choice === 2) return { kind: 'rollback', id: ++ids, steps: [...some(2, statement), ...failure(true)] }
    return choice === 3 && service === 'wallet' ? call('bank') : statement()
  }
  const call = (to: Service): Call => {
    const refuses = below(2) === 0
    const steps = [...some(3, () => step(to)), ...failure(refuses)]
    return {
      kind: 'call',
      id: ++ids,
      to,
      steps,
      isHttp: below(2) === 0,
      isAllowed: below(refuses ? 20 : 2) > 0,
      refuses,
    }
  }
  return { calls: some(4, () => call(below(3) === 0 ? 'bank' : 'wallet')), isSerializable: below(4) === 0 }
}

/** These steps, and all that they contain. */
export function allSteps(steps: readonly Step[]): Step[] {
  return steps.flatMap((step) => [step, ...('steps' in step ? allSteps(step.steps) : [])])
}

/** Whether the program has a refusal that Verdict need not survive, although a savepoint on one database does. */
export function mayAbort({ calls, isSerializable }: Program, isPostgres: boolean): boolean {
  const all = allSteps(calls).filter((step) => step.kind === 'call')
  const has = (call: Call, kinds: readonly Step['kind'][]): boolean =>
    allSteps(call.steps).some(({ kind }) => kinds.includes(kind))
  const bankWrites = all.some(
    (call) => call.to === 'bank' && has(call, ['note', 'add', 'book', 'duplicate', 'afterCommit']),
  )
  return all.some(
    (call) =>
      call.refuses &&
      ((bankWrites && call.steps.some((step) => step.kind === 'call' && !step.refuses)) ||
        (isPostgres && isSerializable && has(call, ['duplicate', 'book']))),
  )
}
