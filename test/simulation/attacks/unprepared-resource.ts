import { type NewCall, type Resource, ResourceRefusal } from '@verdict/participant'
import { type CallKey, type GroupId, reasonCodes } from '@verdict/protocol'
import type { SimulatedSession } from '@verdict/testing'
import type { SimulatedBranch } from '../../../packages/testing/src/simulated-resource/branch.ts'

const cannotPrepare = 'its database cannot prepare'
const refusal = { code: reasonCodes.resourceRefused, message: cannotPrepare, retryable: false }
const uncommitted = { code: reasonCodes.resourceRefused, message: 'The calls may not be stored.', retryable: true }
const withdrawn = { code: reasonCodes.resourceRefused, message: 'The call was withdrawn.', retryable: false }

/** The count of a withdrawn key. It stays negative when `receive` adds 1. */
const withdrawnCount = -2

/** Makes a simulated resource behave like PostgreSQL with the option `preparedTransactions: false`. */
export function disablePreparing(resource: Resource<SimulatedSession>): void {
  const [start, open] = [resource.start.bind(resource), resource.open.bind(resource)]

  async function receive(calls: readonly NewCall[], group: GroupId): Promise<readonly CallKey[]> {
    const branch = (await open({ lockTimeoutMs: 100 })) as SimulatedBranch
    try {
      const added: NewCall[] = []
      for (const call of calls) {
        const times = await branch.session.table.add(`received ${call.key}`, 1)
        if (times < 0) throw new ResourceRefusal(withdrawn)
        if (times === 1) added.push(call)
      }
      const { kind } = await branch.commitCall({ group, trace: undefined }, added)
      if (kind !== 'committed') throw new ResourceRefusal(uncommitted)
      return added.map(({ key }) => key)
    } finally {
      await branch.rollback()
    }
  }

  async function withdraw(key: CallKey, group: GroupId): Promise<boolean> {
    const branch = (await open({ lockTimeoutMs: 100 })) as SimulatedBranch
    try {
      const { table } = branch.session
      if ((await table.add(`received ${key}`, 0)) > 0) return false
      await table.put(`received ${key}`, withdrawnCount)
      const { kind } = await branch.commitCall({ group, trace: undefined }, [])
      if (kind !== 'committed') throw new ResourceRefusal(uncommitted)
      return true
    } finally {
      await branch.rollback()
    }
  }

  resource.start = async (context) => {
    const facts = await start(context)
    return { ...facts, cannotPrepare, ...(facts.calls && { calls: { ...facts.calls, receive, withdraw } }) }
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
