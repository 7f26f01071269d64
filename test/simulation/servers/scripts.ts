import { type Cast, Stage } from '../attacks/stage.ts'
import type { Links } from './links.ts'
import { Traffic } from './traffic.ts'

/** How long commits are observed after a fault. */
export const observedMs = 5_000

export const services = ['client', 'alpha-1', 'beta-1']

/** Each service begins at another server. */
export const firstServers = { client: 'n1', 'alpha-1': 'n2', 'beta-1': 'n3' }

export async function setStage(cast: Cast = {}): Promise<Stage> {
  const stage = await Stage.set({ servers: { firstServers }, ...cast })
  await stage.pass(1_000)
  return stage
}

/** Returns the name of a process. Servers are named by their roles: `leader`, `follower 1` and so on. */
export function nameOf({ group }: Stage, role: string): string {
  if (role === 'leader') return group.leader.name
  const followers = group.replicas.filter((replica) => replica !== group.leader)
  return followers.find((_, index) => role === `follower ${index + 1}`)?.name ?? role
}

/** Returns the longest pause of commits after a fault, and the errors of the transactions that failed. */
export async function sufferFault(stage: Stage, inject: (links: Links) => unknown, forMs = observedMs) {
  const traffic = new Traffic(stage, 200)
  await stage.pass(500)
  const sinceMs = stage.simulation.nowMs
  inject(stage.cluster.links)
  await stage.pass(forMs)
  const pauseMs = traffic.longestPauseMs(sinceMs)
  const errors = await traffic.finish()
  await stage.rest()
  return { pauseMs, errors }
}
