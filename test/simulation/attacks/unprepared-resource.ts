import { type NewCall, type Resource, ResourceRefusal } from '@verdict/participant'
import { type CallKey, type GroupId, reasonCodes } from '@verdict/protocol'
import type { SimulatedSession } from '@verdict/testing'
import type { SimulatedBranch } from '../../../packages/testing/src/simulated-resource/branch.ts'

const cannotPrepare = 'its database cannot prepare'
const refusal = { code: reasonCodes.resourceRefused, message: cannotPrepare, retryable: false }
const uncommitted = { code: reasonCodes.resourceRefused, message: 'The calls may not be stored.', retryable: true }

/** Makes a simulated resource behave like PostgreSQL with the option `preparedTransactions: false`. */
export function disablePreparing(resource: Resource<SimulatedSession>): void {
  const [start, open] = [resource.start.bind(resource), resource.open.bind(resource)]

  async function receive(calls: readonly NewCall[], group: GroupId): Promise<readonly CallKey[]> {
    const branch = (await open({ lockTimeoutMs: 100 })) as SimulatedBranch
    try {
      const added: NewCall[] = []
      for (const call of calls) if ((await branch.session.table.add(`received ${call.key}`, 1)) === 1) added.push(call)
      const { kind } = await branch.commitCall({ group, trace: undefined }, added)
      if (kind !== 'committed') throw new ResourceRefusal(uncommitted)
      return added.map(({ key }) => key)
    } finally {
      await branch.rollback()
    }
  }

  resource.start = async (context) => {
    const facts = await start(context)
    return { ...facts, cannotPrepare, ...(facts.calls && { calls: { ...facts.calls, receive } }) }
  }
  resource.open = async (options) => {
    const branch = (await open(options)) as SimulatedBranch
    branch.prepare = async (note) => {
      const ended = note.calls || note.serializable ? undefined : await branch.endReadOnly()
      if (ended?.kind === 'refused') return ended
      if (ended?.kind === 'read-only') return { kind: 'read-only' }
      await branch.rollback()
      return { kind: 'refused', reason: refusal }
    }
    return branch
  }
}
