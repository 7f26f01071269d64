import type { SeededRandom } from '@verdict/runtime/simulated'
import { majorityOf } from '../../src/core/leader/quorum.ts'
import type { RaftSettings } from '../../src/core/leader/settings.ts'
import type { ConsensusName } from '../../src/core/log/entry.ts'
import type { HistoryConfig } from './fault-rates.ts'
import { Group, type Member, simulationOf } from './group.ts'
import { type Directions, limitBandwidth } from './links.ts'
import { encodeCommand } from './register-machine.ts'

/** The share of histories that include a slow takeover. */
const share = 1 / 3
/**
 * The time for elections, in shortest election timeouts: five rounds of the longest timeout, because a round may end
 * without a winner.
 */
const electionTimeouts = 10
/**
 * How many times longer a takeover may last than its bytes need, because a link is idle during round trips and
 * elections.
 */
const patience = 2
/**
 * The time for the first election, and for catching up once all links are fast again, in shortest election timeouts.
 */
const calmTimeouts = 60
/** An upper limit for what a message adds to the bytes of each command. */
const entryOverheadBytes = 24
/** At this rate of its clock, a laggard requests a pre-vote about once in each heartbeat interval of the others. */
const eagerClockRate = 8

/** The situations of a slow takeover. A history counts those that it includes among its faults. */
export const takeoverNames = [
  'slowIn',
  'slowOut',
  'slowBoth',
  'severalSlowLinks',
  'pageOutlastsTimeout',
  'uncommittedTail',
  'laggardNeeded',
  'laggardBesideFastMajority',
] as const

type TakeoverName = (typeof takeoverNames)[number]

/** A number of commands of equal size. */
interface Burst {
  readonly commands: number
  readonly bytes: number
}

/** What happens in one slow takeover. */
interface Plan {
  readonly size: 3 | 5
  readonly pageBytes: number
  /** How long a full page takes on a slow link, in shortest election timeouts. */
  readonly pageTimeouts: number
  /** One element for each follower with a slow link. If there is a lag, the first of them is the laggard. */
  readonly links: readonly Directions[]
  /** The commands that are committed while the laggard is away. */
  readonly lag: Burst | undefined
  /** The commands that the leader has sent, but not committed, when it fails. */
  readonly tail: Burst | undefined
  /** Whether the links are already slow when the tail is sent. */
  readonly isTailSlow: boolean
  /** Whether the leader is only cut off, so that the broker does not report its failure. */
  readonly isSilent: boolean
  /**
   * Whether the laggard's clock runs fast until the others miss the leader, so that the laggard is usually the first
   * candidate.
   */
  readonly isLaggardFirst: boolean
}

/** The result of a slow takeover. */
export interface Takeover {
  readonly situations: readonly TakeoverName[]
  readonly traceHash: string
}

/**
 * Checks termination on slow links: the leader fails, and a command must be committed again within `limitOf`. This runs
 * in a separate group, because the limits of most histories allow neither a long tail nor a long log. Returns undefined
 * if the seed has no slow takeover.
 * @throws Error when no command is committed in time, or an invariant is broken
 */
export async function checkSlowTakeover(
  seed: number,
  drawn: HistoryConfig,
  consensus: ConsensusName,
  print?: (line: string) => void,
): Promise<Takeover | undefined> {
  const simulation = simulationOf(seed, print)
  const random = simulation.random.fork('slow takeover')
  if (!random.chance(share)) return undefined
  const plan = drawPlan(random)
  const { timeoutMs } = drawn
  const settings = settingsOf(plan, timeoutMs)
  const group = new Group(simulation, { ...drawn, size: plan.size, settings, mayRest: false }, consensus)
  const calm = { withinMs: calmTimeouts * timeoutMs }
  simulation.note('slow takeover', JSON.stringify(plan))
  group.revive()
  await simulation.runUntil(() => servingLeader(group) !== undefined && group.isCaughtUp, calm)

  const removeLimit = await failLeader(group, plan, random)
  const limit = limitOf(plan)
  if (!(await commitsWithin(group, limit * timeoutMs))) {
    const what = hasFastMajority(plan) ? 'although a majority has fast links' : 'on slow links that lose nothing'
    throw new Error(
      `No command was committed within ${limit.toFixed(1)} election timeouts of the leader's failure, ${what}: ${JSON.stringify(plan)}`,
    )
  }

  removeLimit()
  simulation.network.heal()
  group.revive()
  await simulation.runUntil(() => group.isCaughtUp, { withinMs: calm.withinMs + limit * timeoutMs })
  group.checkSpaces()
  return { situations: situationsOf(plan), traceHash: simulation.trace.hash }
}

function drawPlan(random: SeededRandom): Plan {
  const kind = random.pick(['tail', 'tail', 'lag', 'lag', 'both'] as const)
  const size = random.pick(kind === 'tail' ? ([3, 3, 5] as const) : ([3, 5, 5, 5] as const))
  const pageBytes = kind === 'tail' ? random.pick([4_096, 8_192, 32_768]) : 4_096
  // A command is at most a third of a page. Paxos treats a candidate that lacks more than 256 entries differently.
  const burst = (pages: number, commands: number): Burst => ({
    commands: Math.max(commands, 3 * pages),
    bytes: Math.floor((pages * pageBytes) / Math.max(commands, 3 * pages)),
  })
  return {
    size,
    pageBytes,
    pageTimeouts: random.pick([0.25, 0.5, 1, 2, 4]),
    links: Array.from({ length: random.pick([1, 1, 1, 2]) }, () => random.pick(['in', 'out', 'both', 'both'] as const)),
    lag: kind === 'tail' ? undefined : burst(random.pick([8, 16]), random.pick([24, 24, 24, 270])),
    tail:
      kind === 'lag' ? undefined : burst(random.pick(pageBytes > 8_192 ? [1, 3] : [1, 3, 8]), random.pick([12, 48])),
    isTailSlow: random.chance(0.5),
    isSilent: random.chance(kind === 'tail' ? 0.3 : 0.8),
    isLaggardFirst: random.chance(0.75),
  }
}

function settingsOf({ pageBytes }: Plan, timeoutMs: number): Partial<RaftSettings> {
  return {
    heartbeatMs: timeoutMs / 6,
    electionTimeoutMinMs: timeoutMs,
    electionTimeoutMaxMs: 2 * timeoutMs,
    maxAppendBytes: pageBytes,
    // The whole tail must leave the leader without an acknowledgement.
    maxAppendsInFlight: 12,
  }
}

/**
 * The longest acceptable pause, in shortest election timeouts. Beside the elections, it allows for the bytes that may
 * have to cross one slow link: a new leader may collect the tail from each peer and send it to each peer. The laggard's
 * missing entries count only if no majority can do without slow links.
 */
function limitOf(plan: Plan): number {
  const { size, pageBytes, pageTimeouts, lag, tail } = plan
  const bytes = 2 * (size - 1) * bytesOf(tail) + (hasFastMajority(plan) ? 0 : bytesOf(lag))
  return electionTimeouts + patience * (bytes / pageBytes) * pageTimeouts
}

function bytesOf(burst: Burst | undefined): number {
  return burst === undefined ? 0 : burst.commands * (burst.bytes + entryOverheadBytes)
}

function hasFastMajority({ size, links }: Plan): boolean {
  return size - 1 - links.length >= majorityOf(size)
}

/**
 * Creates the lag and the tail, slows the links, and lets the leader fail. Returns a function that makes the links fast
 * again.
 */
async function failLeader(group: Group, plan: Plan, random: SeededRandom): Promise<() => void> {
  const { simulation, members, config, leader } = group
  const { network } = simulation
  const { timeoutMs } = config
  if (leader === undefined) throw new Error('The group has lost its leader without a fault')
  const followers = members.filter((member) => member !== leader).map(({ id }) => id)
  const first = random.integer(0, followers.length - 1)
  const slow = [...followers.slice(first), ...followers.slice(0, first)]
  const links = new Map(plan.links.map((directions, index) => [slow[index] ?? '', directions]))
  const limit = (): (() => void) => limitBandwidth(simulation, links, plan.pageBytes / (plan.pageTimeouts * timeoutMs))
  const pass = (timeouts: number): Promise<unknown> =>
    simulation.run({ untilMs: simulation.nowMs + timeouts * timeoutMs })

  if (plan.lag !== undefined) {
    network.partition(slow.slice(0, 1), [leader.id, ...slow.slice(1)])
    propose(leader, 'lag', plan.lag)
    // The followers learn that the commands are committed, and the laggard's election timer reaches a random phase.
    await pass(random.between(1, 3))
  }
  const removeLimit = plan.isTailSlow ? limit() : undefined
  if (plan.tail !== undefined) {
    for (const id of followers) {
      network.cutOneWay(id, leader.id)
      if (random.chance(0.25)) network.cutOneWay(leader.id, id)
    }
    propose(leader, 'tail', plan.tail)
    await pass(0.1)
  }
  network.heal()
  if (plan.isSilent) network.partition([leader.id], followers)
  else leader.process.crash()
  if (plan.lag !== undefined && plan.isLaggardFirst) {
    const laggard = members.find(({ id }) => id === slow[0])
    laggard?.process.setClockRate(eagerClockRate)
    simulation.plan((plan.isSilent ? 1.25 : 0.25) * timeoutMs, () => laggard?.process.setClockRate(1))
  }
  return removeLimit ?? limit()
}

/** Proposes commands without waiting for their results, which the invariants check. */
export function propose({ replica }: Member, name: string, { commands, bytes }: Burst): void {
  for (let count = 0; count < commands; count++) {
    const command = encodeCommand({ id: `${name}${count}`, call: { kind: 'write', key: name, value: String(count) } })
    // JSON may end in spaces.
    const padded = Buffer.alloc(Math.max(bytes, command.length), ' ')
    padded.set(command)
    replica?.propose(padded).catch(() => {})
  }
}

/** Proposes one small command to each new leader, and returns whether one of them is committed in time. */
export async function commitsWithin(group: Group, withinMs: number): Promise<boolean> {
  const { simulation, config } = group
  const untilMs = simulation.nowMs + withinMs
  const outcome = { isCommitted: false }
  const tried = new Set<number>()
  while (!outcome.isCommitted && simulation.nowMs < untilMs) {
    const replica = servingLeader(group)?.replica
    const term = replica?.state.hardState.term
    if (replica !== undefined && term !== undefined && !tried.has(term)) {
      tried.add(term)
      replica.propose(encodeCommand({ id: `after${term}`, call: { kind: 'write', key: 'after', value: '' } })).then(
        () => (outcome.isCommitted = true),
        () => {}, // the leader was replaced, and the next one gets a command too
      )
    }
    await simulation.run({ untilMs: Math.min(untilMs, simulation.nowMs + config.timeoutMs / 4) })
  }
  return outcome.isCommitted
}

export function servingLeader({ leader }: Group): Member | undefined {
  const role = leader?.replica?.state.role
  return role?.kind === 'leader' && role.ready ? leader : undefined
}

function situationsOf(plan: Plan): readonly TakeoverName[] {
  const { links, lag, tail, pageTimeouts } = plan
  const occurs: Record<TakeoverName, boolean> = {
    slowIn: links.includes('in'),
    slowOut: links.includes('out'),
    slowBoth: links.includes('both'),
    severalSlowLinks: links.length > 1,
    pageOutlastsTimeout: pageTimeouts > 1,
    uncommittedTail: tail !== undefined,
    laggardNeeded: lag !== undefined && !hasFastMajority(plan),
    laggardBesideFastMajority: lag !== undefined && hasFastMajority(plan),
  }
  return takeoverNames.filter((name) => occurs[name])
}
