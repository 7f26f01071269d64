import { ClientError, type IdempotentResult, InDoubt, TransactionAborted } from '@verdict/client'

/** The services in which a request writes. `orders` begins every transaction, and stores its key. */
export const shapes = { own: ['orders'], remote: ['stock'], both: ['orders', 'stock'], none: [] } as const

export const keyStates: readonly string[] = [
  ...Object.keys(shapes).map((shape) => `replay of ${shape}`),
  'replay after in doubt',
  'replay of an unanswered commit',
  'replay of a concurrent request',
  'commit after an abort',
  'idempotency-key-in-use',
  'idempotency-key-unchecked',
  'idempotency-key-reused',
]

/** One call of `verdict.transaction`. */
export interface KeyedRequest {
  readonly key: string
  readonly shape: keyof typeof shapes
  readonly fingerprint: number
  readonly retry: 'never' | 'retryable'
  /** The transaction's id in each run of the callback, which writes it as a row and returns it. */
  readonly runs: string[]
  /** The requests with the same key that had already committed or replayed when this one began. */
  readonly confirmed: readonly KeyedRequest[]
  /** A request whose process has crashed has neither a result nor an error. */
  result?: IdempotentResult<string>
  error?: unknown
}

/** The databases at the end of a history. */
export interface FinalState {
  /** Whether the transaction has committed in `orders`. */
  readonly hasCommitted: (id: string) => boolean
  readonly hasRow: (service: string, id: string) => boolean
}

/**
 * Compares the answers to all requests of one key with the databases, and returns the states that they have reached.
 * @throws Error if a rule of idempotency keys is broken
 */
export function checkKey(requests: readonly KeyedRequest[], { hasCommitted, hasRow }: FinalState): readonly string[] {
  const commits = requests.flatMap(({ runs }) => runs.filter(hasCommitted))
  const winner = requests.find(({ runs }) => runs.some(hasCommitted))
  const check = (holds: boolean, violation: string): void => {
    if (!holds) throw new Error(`${requests[0]?.key} ${violation}`)
  }
  check(commits.length === 1, `has committed ${commits.length} times (K1, K4)`)
  for (const request of requests) {
    const { shape, runs, result, error, confirmed } = request
    for (const service of shapes[shape])
      for (const id of runs) check(hasRow(service, id) === hasCommitted(id), `differs from ${id} in ${service} (K5)`)
    check(request.retry !== 'never' || runs.length <= 1, "ran a callback again despite retry: 'never'")
    check(confirmed.length === 0 || runs.length === 0, 'ran a callback after its commit (K2)')
    if (error instanceof TransactionAborted)
      check(request !== winner && confirmed.length === 0, 'was reported as aborted after its commit (K3)')
    else if (error instanceof ClientError && error.code === 'idempotency-key-reused')
      check(request.fingerprint !== winner?.fingerprint, 'refused its own fingerprint (K6)')
    else if (error !== undefined)
      check(error instanceof InDoubt || error instanceof ClientError, `threw ${Object(error).message}`)
    if (result === undefined) continue
    check(result.receipt.id === commits[0], `was confirmed by ${result.receipt.id}, which has not committed (R13)`)
    check(result.value === commits[0], `returned ${result.value} instead of the first value (K5)`)
    check(result.replayed === (request !== winner), 'has a wrong `replayed` (K2)')
    check(request.fingerprint === winner?.fingerprint, 'was replayed for another fingerprint (K6)')
  }
  return requests.flatMap((request) => statesOf(request, winner))
}

function statesOf({ shape, result, error, confirmed }: KeyedRequest, winner: KeyedRequest | undefined): string[] {
  if (error instanceof ClientError) return [error.code]
  if (error instanceof TransactionAborted) return ['commit after an abort']
  if (!result?.replayed) return []
  const states = [`replay of ${shape}`]
  if (winner?.error instanceof InDoubt) states.push('replay after in doubt')
  else if (winner?.result === undefined) states.push('replay of an unanswered commit')
  else if (confirmed.length === 0) states.push('replay of a concurrent request')
  return states
}
