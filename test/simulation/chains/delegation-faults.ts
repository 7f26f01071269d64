import type { DepartingMessage, Fate } from '@verdict/runtime/simulated'
import type { DelegationFaultRates } from '../fault-rates.ts'
import type { Nemesis } from '../nemesis.ts'
import { isRaftMessage, readMessage } from '../read-message.ts'
import { replayerName } from '../replayer.ts'
import type { System } from '../system.ts'

/** From just below the time until the owner sends a second copy, to well after it. */
export const lateMs = [500, 1_800] as const

/** How many of a slow instance's replies to first calls are late. */
const lateShare = 0.8

const maxDeathDelayMs = 5

/**
 * Injects these faults until the system is calm, and counts them with those of the nemesis.
 * @param maxLosses how many delegations and results may be lost in all
 */
export function injectDelegationFaults(
  system: System,
  nemesis: Nemesis,
  rates: DelegationFaultRates,
  maxLosses: number,
): void {
  const { simulation, banks } = system
  const random = simulation.random.fork('relay faults')
  const instances = banks.flatMap((bank) => bank.instances.map(({ name }) => name))
  const slow = new Set(instances.filter(() => random.chance(rates.slowInstance)))
  const happens = (name: keyof DelegationFaultRates, chance = rates[name]): boolean => nemesis.happens(name, chance)
  const late = (): Fate => ({ delayMs: random.between(...lateMs) })
  simulation.network.intercept((departing: DepartingMessage): Fate => {
    const { from } = departing
    if (system.isCalm || from === replayerName || isRaftMessage(departing)) return 'pass'
    const message = readMessage(departing)
    if (message?.type !== 'result' && message?.type !== 'relayed') return 'pass'
    if (message.type === 'result' && message.n === 1 && slow.has(from) && happens('slowInstance', lateShare))
      return late()
    if (message.type === 'result' && message.result.kind !== 'relay') return 'pass'
    const sender = simulation.processes.get(from)
    if (sender !== undefined && happens(message.type === 'relayed' ? 'ownerDiesAtResult' : 'instanceDiesAtDelegation'))
      simulation.plan(random.between(0, maxDeathDelayMs), () => system.isCalm || nemesis.kill(sender))
    if ((nemesis.injected['delegationLost'] ?? 0) < maxLosses && happens('delegationLost')) return 'lose'
    return happens('delegationLate') ? late() : 'pass'
  })
}
