import type { Call } from '@verdict/protocol'
import { httpOperation, isWithoutArguments, offerOperation } from '@verdict/protocol/internal'
import type { DepartingMessage, Fate } from '@verdict/runtime/simulated'
import type { Bank } from '../bank.ts'
import type { DelegationFaultRates } from '../fault-rates.ts'
import type { Nemesis } from '../nemesis.ts'
import { isRaftMessage, readMessage } from '../read-message.ts'
import { replayerName } from '../replayer.ts'
import type { System } from '../system.ts'
import { lateMs } from './delegation-faults.ts'

/** The instance may fail before its route has begun, while it runs, or after it has responded. */
const maxFailureDelayMs = 10

/** The time between two restarts of a service, in which the first instance has started again. */
const restartPauseMs = [100, 400] as const

/** Returns the message if it is a question for offers, or a request or reminder that would open a branch. */
export function readOpeningRequest(departing: DepartingMessage): Call | undefined {
  const message = departing.from === replayerName || isRaftMessage(departing) ? undefined : readMessage(departing)
  if (message?.type !== 'call' || message.n !== 1) return undefined
  const { operation } = message.via ?? message
  return operation === httpOperation || operation === offerOperation ? message : undefined
}

/** Injects the faults that are aimed at HTTP requests, until the system is calm. */
export function injectHttpFaults(system: System, nemesis: Nemesis, rates: DelegationFaultRates): void {
  const { simulation } = system
  const random = simulation.random.fork('HTTP faults')
  const happens = (name: keyof DelegationFaultRates): boolean => nemesis.happens(name, rates[name])
  simulation.network.intercept((departing): Fate => {
    if (readOpeningRequest(departing) === undefined) return 'pass'
    if (happens('requestLost')) return 'lose'
    return happens('requestLate') ? { delayMs: random.between(...lateMs) } : 'pass'
  })
  simulation.network.observeArrivals((arriving) => {
    const instance = simulation.processes.get(arriving.to)
    const call = readOpeningRequest(arriving)
    if (instance === undefined || call === undefined || isWithoutArguments(call.args)) return
    if (!happens('instanceFailsAtRequest')) return
    simulation.plan(random.between(0, maxFailureDelayMs), () => {
      if (system.isCalm) return
      if (random.chance(0.5)) nemesis.kill(instance)
      else nemesis.pause(instance)
    })
  })
  const restart = async (bank: Bank): Promise<void> => {
    if (system.isCalm) return
    await bank.renew(random.pick(bank.instances))
    simulation.plan(random.between(...restartPauseMs), () => void restart(bank))
  }
  for (const bank of system.banks)
    if (happens('rollingRestart')) simulation.plan(random.between(0, 50), () => void restart(bank))
}
