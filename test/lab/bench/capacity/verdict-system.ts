import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type GroupId, maxIdsPerMessage, type StatusReport } from '@verdict/protocol'
import { connectFollowing } from '@verdict/runtime/internal'
import { Cluster, type Leader } from '../../../../infra/servers/cluster.ts'
import type { Member } from '../../../../infra/servers/member.ts'
import { logMessage } from '../../../../infra/servers/process.ts'
import { until } from '../../../../infra/servers/until.ts'
import { outputOf } from '../../../../infra/servers/verdict.ts'
import { memoryOf } from '../../soak/memory.ts'
import type { Write } from '../common/closed-loop.ts'
import { Caller, owner, type Sealed } from './caller.ts'
import { Participant, participantNames } from './participant.ts'
import { type Filling, fillStores, stateBytes } from './stores.ts'
import type { Repeats, Roles, System } from './system.ts'

/** How many commits an audit looks up, evenly spread over its turn. */
const auditedCommits = 4 * maxIdsPerMessage

/** A server writes its applied state within 2 s, and no status reports when it has. */
const stateWrittenMs = 5_000

const retentionMs = 3_600_000
const epochSeconds = 10

export interface VerdictOptions {
  readonly name: string
  /** The arguments with which Node runs the command line. */
  readonly program: readonly string[]
  readonly folder: string
  readonly canProfile: boolean
  /** Fills the stores with the records of an hour with this many transactions a second. */
  readonly hourRate: number | undefined
}

/** A group that is ready for its first start. */
interface Prepared {
  readonly name: string
  readonly cluster: Cluster
  readonly program: readonly string[]
  readonly recordsPerEpoch: number
  readonly filling: Filling | undefined
}

/** Three processes of `verdict server`, with a caller and two participants in this process. */
export class VerdictSystem implements System {
  readonly name: string
  readonly #cluster: Cluster
  readonly #prepared: Prepared
  readonly #caller: Caller
  readonly #participants: readonly Participant[]
  #unaudited: Sealed[] = []
  #commits = 0

  private constructor(prepared: Prepared, caller: Caller, participants: readonly Participant[]) {
    this.name = prepared.name
    this.#cluster = prepared.cluster
    this.#prepared = prepared
    this.#caller = caller
    this.#participants = participants
  }

  /** Creates a group that ends with the stack. Filling its stores blocks this process. */
  static async prepare(stack: AsyncDisposableStack, options: VerdictOptions): Promise<Prepared> {
    const { name, program, folder, canProfile, hourRate = 0 } = options
    const cluster = stack.use(
      await Cluster.create(undefined, {
        folder,
        retentionMs: hourRate > 0 ? retentionMs : undefined,
        verdict: (variables, ...args) => outputOf([process.execPath, ...program, ...args], variables),
      }),
    )
    const recordsPerEpoch = hourRate * epochSeconds
    const filling = hourRate > 0 ? await fillStores(cluster.members, recordsPerEpoch) : undefined
    const preload = canProfile ? ['--import', join(import.meta.dirname, 'profiler.ts')] : []
    return { name, cluster, program: [...preload, ...program], recordsPerEpoch, filling }
  }

  static async start(stack: AsyncDisposableStack, prepared: Prepared): Promise<VerdictSystem> {
    const { cluster, program, recordsPerEpoch } = prepared
    await cluster.start({ program })
    const group = (await until(() => cluster.leader())).group as GroupId
    const connect = async (service: string) =>
      stack.use(await connectFollowing({ name: service, servers: await cluster.addressFor(service) }))
    const participants = await Promise.all(
      participantNames.map(
        async (participant) => new Participant(await connect(participant), group, participant, recordsPerEpoch),
      ),
    )
    const caller = stack.use(new Caller(await connect(owner), group, participants))
    await caller.greet()
    return new VerdictSystem(prepared, caller, participants)
  }

  readonly decide: Write = (whenAnswered) =>
    this.#caller.commit((committed) => {
      if (committed !== undefined) this.#unaudited.push(committed)
      whenAnswered(committed !== undefined)
    })

  get repeats(): Repeats {
    const prepares = this.#participants.reduce((sum, participant) => sum + participant.prepares, 0)
    return { prepares, commits: this.#caller.repeatedCommits }
  }

  async roles(): Promise<Roles> {
    const { member: leader, term } = await this.leader()
    const { members } = this.#cluster
    return {
      leader: leader.process.runningPid,
      followers: members.filter((member) => member !== leader).map(({ process }) => process.runningPid),
      nats: members.flatMap(({ natsPid }) => natsPid ?? []),
      term,
    }
  }

  /** Waits until every replica has settled everything, and then reads the records of a sample. */
  async audit(): Promise<void> {
    const commits = this.#unaudited.splice(0)
    this.#commits += commits.length
    const { commitIndex } = await until(async () => {
      const status = await statusOf((await this.leader()).member)
      return status.unsettled === 0 && status.underway === 0 && status
    })
    for (const member of this.#cluster.members)
      await until(async () => (await statusOf(member)).appliedIndex >= commitIndex)
    const step = Math.ceil(commits.length / auditedCommits)
    const sample = commits.filter((_, index) => index % step === 0)
    while (sample.length > 0) {
      const expected = sample.splice(0, maxIdsPerMessage)
      const records = await this.#caller.look(expected.map(({ id }) => id))
      for (const [index, { id, digest }] of expected.entries()) {
        const found = records[index]
        if (found?.kind !== 'recorded' || found.outcome !== 'committed' || found.digest !== digest || !found.settled)
          throw new Error(`${this.name} has confirmed the commit of ${id}, but has ${JSON.stringify(found)}.`)
      }
    }
  }

  /** Writes a CPU profile of the leader's main thread during `work`. */
  async profile(file: string, work: () => Promise<unknown>): Promise<void> {
    const { process: leader } = (await this.leader()).member
    const toggle = async (reply: string): Promise<void> => {
      leader.writeLine(file)
      await leader.line(logMessage(RegExp.escape(`${reply} ${file}`)))
    }
    await toggle('profiling')
    await work()
    await toggle('profiled')
  }

  /** Starts a member that has ended, and waits until it is ready. */
  async startAgain(member: Member): Promise<void> {
    member.start({ program: this.#prepared.program })
    await member.ready()
  }

  /**
   * Describes the records that were written in advance, and the memory of the leader.
   * @throws Error unless the oldest of them have been deleted, and the newest are still there
   */
  async describeHour(): Promise<string | undefined> {
    const { filling, recordsPerEpoch } = this.#prepared
    if (filling === undefined) return undefined
    const { records, bytes, samples } = filling
    const found = await this.#caller.look(samples.slice(0, maxIdsPerMessage))
    const expired = found.findIndex(({ kind }) => kind === 'recorded')
    if (expired < 1) throw new Error(`${this.name} has deleted ${expired < 0 ? 'too many' : 'no'} old records.`)
    const mebibytes = (size: number): string => `${Math.round(size / 2 ** 20)} MiB`
    const memory = memoryOf((await this.roles()).leader)
    return (
      `${this.name} began with ${records} records in ${mebibytes(bytes)}, and has deleted ` +
      `${expired * recordsPerEpoch} of them. Its leader has ${mebibytes(memory)} of memory, without mapped files.`
    )
  }

  async storedBytes(): Promise<number> {
    const { filling } = this.#prepared
    if (filling !== undefined) return filling.bytes / filling.records
    const { member } = await this.leader()
    await sleep(stateWrittenMs)
    await member.stop()
    return (await stateBytes(member)) / this.#commits
  }

  leader(): Promise<Leader> {
    return until(() => this.#cluster.leader())
  }
}

async function statusOf(member: Member): Promise<StatusReport> {
  return (await member.status()) as StatusReport
}
