import type { Group } from './group.ts'
import type { Load } from './load.ts'

/** Compares a ledger with the replies to its proposals. Each list is empty if all is well. */
export interface Audit {
  /** Acknowledged, and not in the ledger. */
  readonly lost: readonly string[]
  /** Applied more than once, though proposed once. */
  readonly twice: readonly string[]
  /** In the ledger, though never proposed. */
  readonly strange: readonly string[]
  /** Replicas whose ledger differs from the first one's. */
  readonly differing: readonly string[]
}

export const flawless: Audit = { lost: [], twice: [], strange: [], differing: [] }

/** Compares the ledgers of all running replicas with the replies to proposals, and with each other. */
export async function audit(group: Group, load: Load): Promise<Audit> {
  const running = [...group.replicas.values()].filter(({ service }) => service.isRunning)
  const ledgers = await Promise.all(running.map(({ id }) => group.ledgerOf(id)))
  const [first = new Map<string, number>()] = ledgers
  const text = JSON.stringify([...first])
  return {
    lost: [...load.acknowledged].filter((command) => !first.has(command)),
    twice: [...[...first].filter(([, times]) => times !== 1).map(([command]) => command), ...load.appliedAgain],
    strange: [...first.keys()].filter((command) => !load.sent.has(command)),
    differing: running.filter((_, index) => JSON.stringify([...(ledgers[index] ?? [])]) !== text).map(({ id }) => id),
  }
}
