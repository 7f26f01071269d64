import { groupIdOf } from '@verdict/coordinator'
import { namespace, ownerName } from '@verdict/protocol'
import type { SeededRandom, SimulatedProcess, SimulatedWorld, Simulation } from '@verdict/runtime/simulated'
import { CommandError, type ExitCode, exitCodes } from '../../packages/admin/src/process/exit-codes.ts'
import { GroupClient } from '../../packages/admin/src/requests/group-client.ts'
import { reconfigure } from '../../packages/admin/src/requests/members.ts'
import { nameOf, newReplicaId } from '../../packages/server/src/replica/replica-id.ts'
import type { Group } from './group.ts'
import type { Members } from './members.ts'
import { exitCodeName, runCommand } from './run-command.ts'

/** Replicas that a group may grow to, beyond those that it began with. */
const mostNew = 2
/** Most replicas that are started during the faults, because each costs run time. */
const maxJoined = 6
/** Longest delay after which a new replica starts: before, while or after its group adds it. */
const maxStartMs = 1_500
/** How long the administrator's commands wait for a reply (`--timeout`), and for a learner to catch up (`--wait`). */
const timeoutSeconds = 1
const waitSeconds = 3
/** Once faults have stopped: how often the administrator checks whether the group is whole. */
const roundMs = 500
/** Share of commands that are sent twice at the same time. */
const doubled = 0.2

/** Share of `add` commands that name a replica of the original group. */
const mistaken = 0.1

const changes = ['lose', 'add', 'promote', 'remove', 'replace', 'transfer'] as const
type Change = (typeof changes)[number]

/**
 * Changes members and leader of the group by the commands of `verdict group`, at random moments (rule R15). Once faults
 * have stopped, it repairs the group.
 */
export class Administrator {
  readonly process: SimulatedProcess
  /** Commands that ended, by name and result. */
  readonly done: Record<string, number> = {}
  readonly #simulation: Simulation
  readonly #group: Group
  readonly #members: Members
  /** The kinds of change in this history. Most histories have only some, because a frequent kind hides others. */
  readonly #kinds: readonly Change[]
  readonly #fewest: number
  readonly #most: number
  #joined = 0
  #isRepairing = false

  /** `perSecond` is the rate of changes. */
  constructor(group: Group, members: Members, perSecond: number) {
    const { simulation } = group
    const random = simulation.random.fork('administrator')
    this.#simulation = simulation
    this.#group = group
    this.#members = members
    this.#kinds = drawKinds(random)
    this.#fewest = random.integer(1, 3)
    this.#most = group.manifest.replicas.length + mostNew
    this.process = simulation.process('administrator', (world) => this.#main(world, perSecond))
  }

  /** From now on, changes members only to repair the group. */
  repair(): void {
    this.#isRepairing = true
  }

  async #main(world: SimulatedWorld, perSecond: number): Promise<void> {
    const { clock, random } = world
    const pass = (ms: number): Promise<void> => new Promise((resolve) => clock.after(ms, resolve))
    const groupClient = new GroupClient(world, namespace(), ownerName('admin'), timeoutSeconds * 1_000)
    for (;;) {
      await pass(this.#isRepairing || perSecond === 0 ? roundMs : (random.fraction() * 2_000) / perSecond)
      if (this.#isRepairing) await this.#repair(groupClient, world)
      else if (perSecond > 0) void this.#act(groupClient, world)
    }
  }

  async #act(groupClient: GroupClient, world: SimulatedWorld): Promise<void> {
    const { random } = world
    const { voters, learners } = this.#members.now
    const change = random.pick(this.#kinds)
    const member = random.pick([...voters, ...learners])
    const newcomer = random.pick(learners.length === 0 || random.chance(0.1) ? [...voters, ...learners] : learners)
    switch (change) {
      case 'lose': {
        const process = random.pick(this.#group.replicas)
        if (!this.#group.isLost(process) && this.#members.lose(process)) this.#count('lost a disk')
        return
      }
      case 'add':
        // An operator's mistake: the id of a replica that the group was created with.
        if (random.chance(mistaken))
          return void (await this.#admit(groupClient, random.pick(this.#group.manifest.replicas)))
        if (this.#joined >= maxJoined || voters.length + learners.length >= this.#most) return
        this.#joined += 1
        await this.#add(groupClient, world, nameOf(member))
        return
      case 'promote':
        await this.#command(groupClient, world, 'promote', newcomer, '--wait', `${waitSeconds}`)
        return
      case 'remove':
        if (voters.length > this.#fewest) await this.#command(groupClient, world, 'remove', member)
        return
      case 'replace':
        await this.#command(groupClient, world, 'replace', member, '--with', newcomer, '--wait', `${waitSeconds}`)
        return
      case 'transfer':
        await this.#command(groupClient, world, 'transfer', ...(random.chance(0.5) ? [] : [member]))
    }
  }

  /** The next step towards a group in which every member has a disk and a vote, and the number of voters is odd. */
  async #repair(groupClient: GroupClient, world: SimulatedWorld): Promise<void> {
    if (this.#group.isGone) return
    if (this.#members.recoverDisk() !== undefined) this.#count('found a disk')
    const { replicas } = this.#group
    const { voters, learners } = this.#members.now
    for (const replica of replicas) if (!this.#members.has(replica.name)) this.#group.discard(replica)
    const gone = [...voters, ...learners].find(
      (id) => !replicas.some((replica) => replica.name === id && !this.#group.isLost(replica)),
    )
    const [learner] = learners
    if (gone !== undefined) await this.#command(groupClient, world, 'remove', gone)
    else if (learner !== undefined)
      await this.#command(groupClient, world, 'promote', learner, '--wait', `${waitSeconds}`)
    else if (voters.length % 2 === 1 && voters.length >= this.#members.fewest) return
    else if (voters.length >= this.#members.fewest && (voters.length > this.#most || world.random.chance(0.5))) {
      await this.#command(groupClient, world, 'remove', world.random.pick(voters))
    } else await this.#add(groupClient, world, nameOf(world.random.pick(voters)))
  }

  /** Does what `verdict group add` does, with a simulated disk. */
  async #add(groupClient: GroupClient, { random }: SimulatedWorld, name: string): Promise<void> {
    const replica = newReplicaId(name, random)
    const process = this.#group.join(replica)
    const start = (): void => {
      if (!process.running && !this.#group.isLost(process)) process.start()
    }
    this.#simulation.plan(random.between(0, maxStartMs), start)
    // If the group did not confirm the new member, its store is deleted again.
    if (!(await this.#admit(groupClient, replica))) this.#members.lose(process)
  }

  async #admit(groupClient: GroupClient, replica: string): Promise<boolean> {
    const group = groupIdOf(this.#group.manifest)
    const orderedAtMs = this.#simulation.nowMs
    try {
      await reconfigure(groupClient, { group, change: 'add', replica, retryForMs: groupClient.timeoutMs })
    } catch (error) {
      if (!(error instanceof CommandError)) throw error
      this.#ended('add', replica, error.exitCode, error.message)
      return false
    }
    this.#ended('add', replica, exitCodes.ok)
    this.#members.checkMade('add', replica, orderedAtMs)
    return true
  }

  /** Runs a command of `verdict group`, sometimes twice at the same time. */
  async #command(groupClient: GroupClient, world: SimulatedWorld, command: string, ...words: string[]): Promise<void> {
    const run = (): Promise<void> => this.#run(groupClient, world, command, words)
    await Promise.all(!this.#isRepairing && world.random.chance(doubled) ? [run(), run()] : [run()])
  }

  async #run(
    groupClient: GroupClient,
    world: SimulatedWorld,
    command: string,
    words: readonly string[],
  ): Promise<void> {
    const orderedAtMs = this.#simulation.nowMs
    const [replica = ''] = words
    const { code, err } = await runCommand(
      groupClient,
      world,
      'group',
      command,
      ...words,
      '--timeout',
      `${timeoutSeconds}`,
    )
    this.#ended(command, words.join(' '), code, err)
    if (code !== exitCodes.ok) return
    if (command === 'promote') this.#members.checkMade('promote', replica, orderedAtMs)
    if (command === 'remove' || command === 'replace') this.#members.checkMade('remove', replica, orderedAtMs)
    if (command === 'replace') this.#members.checkMade('promote', words[2] ?? '', orderedAtMs)
  }

  #ended(command: string, words: string, code: ExitCode, output = ''): void {
    const how = exitCodeName(code)
    this.#count(`${command}: ${how}`, `${command} ${words}: ${how} ${output.trimEnd()}`)
  }

  #count(what: string, note = what): void {
    this.done[what] = (this.done[what] ?? 0) + 1
    this.#simulation.note('administrator', note)
  }
}

function drawKinds(random: SeededRandom): readonly Change[] {
  const kinds = changes.filter(() => random.chance(0.7))
  return kinds.length === 0 ? changes : kinds
}
