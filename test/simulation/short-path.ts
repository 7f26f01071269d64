import { type ConnectOptions, connect, type Verdict } from '@verdict/client'
import { connectClient } from '@verdict/client/internal'
import type { SeededRandom, Simulation } from '@verdict/runtime/simulated'

/**
 * The simulations in which a share of the clients use the short path (rules R35, R36), as those of `startService` do.
 */
const shares = new WeakMap<Simulation, { readonly share: number; readonly random: SeededRandom }>()

export function setShortPathShare(simulation: Simulation, share: number): void {
  shares.set(simulation, { share, random: simulation.random.fork('short path') })
}

export function hasShortPath(simulation: Simulation): boolean {
  return (shares.get(simulation)?.share ?? 0) > 0
}

/**
 * Connects a client that begins transactions. Each start of a process chooses its path again, so that one id may meet
 * both.
 */
export async function connectOwner(simulation: Simulation, options: ConnectOptions): Promise<Verdict> {
  const { share = 0, random } = shares.get(simulation) ?? {}
  if (share === 0 || !random?.chance(share)) return await connect(options)
  return (await connectClient(options, { usesShortPath: true })).client
}
