import { type ExitCode, GroupClient } from '@verdict/admin'
import { groupIdOf, type Manifest, makeManifest } from '@verdict/coordinator'
import {
  type Answer,
  answerSubject,
  decodePacket,
  type Epoch,
  encodePacket,
  type Found,
  type GroupId,
  type Key,
  type KeyEntry,
  type Message,
  type Move,
  type Moved,
  namespace,
  type Operate,
  type Operated,
  ownerName,
  type Reconfigure,
  type Reconfigured,
  type RememberedStore,
  type Request,
  type Revision,
  type RunningInstance,
  type SessionOperation,
  type StatusReport,
  subjects,
  type TransactionNotes,
} from '@verdict/protocol'
import type { ActivitySummary, ServiceSurvey } from '@verdict/protocol/internal'
import type { World } from '@verdict/runtime'
import { SeededRandom, Simulation } from '@verdict/runtime/simulated'
import type { CommandContext } from '../src/command-context.ts'
import { runProgram } from '../src/program.ts'

export const nowMs: number = Date.parse('2026-03-01T10:21:00.000Z')

const names = ['n1', 'n2', 'n3'] as const
export const manifest: Manifest = makeManifest('main', names, new SeededRandom(1))
export const group: GroupId = groupIdOf(manifest)
const sees = subjects(namespace())

/** What a leader reports of the services. */
export interface ReportedServices {
  readonly instances?: readonly RunningInstance[]
  readonly survey?: ServiceSurvey
  readonly activity?: ActivitySummary
}

export const noServices: Required<Omit<ReportedServices, 'activity'>> = {
  instances: [],
  survey: { ageMs: 50, isAnswered: true, known: 0, services: [] },
}

export interface FakeGroupOptions {
  /** The replica that replies as the leader; none if absent. */
  readonly leader?: string
  readonly silent?: readonly string[]
  /** Whether the followers run 0.2, and reply to no `hello`. */
  readonly isEarly?: boolean
  /**
   * A replica that left the group long ago, and does not know. The leader misses the first `hello`, so that this one
   * replies first.
   */
  readonly removed?: string
  /** Groups with the same name that replicas belong to. */
  readonly namesakes?: Readonly<Record<string, GroupId>>
  /** Other running replicas, which joined later. */
  readonly joined?: readonly string[]
  /** Replicas that the leader names to clients. */
  readonly welcomed?: readonly string[]
  /** Status of single replicas, if it differs. */
  readonly reports?: Readonly<Record<string, Partial<StatusReport>>>
  /** Returns the leader's report of the services for the nth request. By default it knows none. */
  readonly services?: (round: number) => ReportedServices
  readonly found?: Found
  /** Returns the leader's reply to one page of a search. */
  readonly search?: (request: Extract<Request, { type: 'search' }>) => Answer | undefined
  /** The leader's reply to a query of the journals. */
  readonly journals?: Answer
  /** The leader's notes of any transaction. */
  readonly notes?: TransactionNotes
  /** Reply of the leader to an operator command. */
  readonly operated?: Omit<Operated, 'type'>
  /** Format in the leader's reply to an upgrade. */
  readonly upgraded?: number
  /** Store that the leader remembers for any participant. */
  readonly store?: RememberedStore
  /** What the leader reports about earlier moves. */
  readonly moved?: Pick<Moved, 'leftStores' | 'lastMove'>
  /** What keys hold: claims, or the value of a setting. */
  readonly keys?: Readonly<Record<string, readonly KeyEntry[]>>
  /** Reasons why the leader refuses changes of the members, one after another. Then it accepts them. */
  readonly refusals?: readonly Required<Reconfigured>['refused'][]
  /** Whether the leader does not reply to operator commands. */
  readonly ignoresOrders?: boolean
  /** What the command's connection reports as the reason for lost messages. */
  readonly trouble?: string
}

/** A group with scripted replicas, and the command line, on a simulated network. */
export class FakeGroup {
  readonly simulation: Simulation = new Simulation({ seed: 1 })
  /** Number of requests of each type. */
  readonly requestCounts: Map<Request['type'], number> = new Map()
  /** Operator commands that have arrived. */
  readonly orders: Operate[] = []
  readonly moves: Move['order'][] = []
  /** Changes of the members that have arrived, as `add n4`. */
  readonly changes: string[] = []
  /** Operations of sessions that have arrived, such as changes of settings. They are not applied. */
  readonly sessionOperations: SessionOperation[] = []
  private readonly options: FakeGroupOptions
  private runs = 0

  constructor(options: FakeGroupOptions = {}) {
    this.options = options
    for (const name of [...names, ...(options.joined ?? [])]) {
      if (!options.silent?.includes(name)) this.simulation.process(name, ({ bus }) => this.serve(name, bus)).start()
    }
  }

  /** Runs one command line until it ends. */
  async run(...args: string[]): Promise<{ readonly code: ExitCode; readonly out: string; readonly err: string }> {
    let out = ''
    let err = ''
    let code: ExitCode | undefined
    const terminal = {
      out: (text: string) => {
        out += text
      },
      err: (text: string) => {
        err += text
      },
      paint: (_: string, text: string) => text,
    }
    const main = async (world: World): Promise<void> => {
      const { trouble } = this.options
      if (trouble !== undefined) world.bus.trouble = () => trouble
      const withGroupClient: CommandContext['withGroupClient'] = ({ timeout }, use) =>
        use(new GroupClient(world, namespace(), ownerName('cli'), timeout * 1000))
      code = await runProgram(args, '1.2.3', { terminal, wallMs: () => nowMs, random: world.random, withGroupClient })
    }
    this.runs += 1
    this.simulation.process(this.runs === 1 ? 'cli' : `cli ${this.runs}`, main).start()
    await this.simulation.runUntil(() => code !== undefined, { withinMs: 60_000 })
    if (code === undefined) throw new Error('the command has not ended')
    return { code, out, err }
  }

  /** Status of a replica. */
  report(replica: string): StatusReport {
    const { leader, reports } = this.options
    return {
      type: 'statusReport',
      group,
      replica,
      role: leader === replica ? 'leader' : 'follower',
      ...(leader === undefined ? {} : { leader }),
      term: 3,
      lastIndex: 12,
      commitIndex: 11,
      appliedIndex: 10,
      epoch: 4 as Epoch,
      horizon: 0 as Epoch,
      version: '0.1.0',
      unsettled: 0,
      underway: 0,
      hazardous: 0,
      inDoubt: [],
      withHazards: [],
      troubles: [],
      ...reports?.[replica],
    }
  }

  private reconfigured({ change, replica }: Reconfigure): Answer {
    const refused = this.options.refusals?.[this.changes.length]
    this.changes.push(`${change} ${replica}`)
    const { voters = names, learners = [] } = this.report(this.options.leader ?? '')
    const removed = this.changes.filter((each) => each.startsWith('remove')).map((each) => each.split(' ')[1])
    const promoted = this.changes.filter((each) => each.startsWith('promote')).map((each) => each.split(' ')[1])
    const isLeft = (id: string): boolean => !removed.includes(id)
    return {
      type: 'reconfigured',
      voters: [...voters, ...learners.filter((id) => promoted.includes(id))].filter(isLeft).toSorted(),
      learners: learners.filter((id) => isLeft(id) && !promoted.includes(id)),
      ...(refused && { refused }),
    }
  }

  private moved({ order, back }: Move): Answer {
    const { store, moved } = this.options
    const target = moved?.leftStores?.find(({ mark }) => mark === back?.to)
    if (back !== undefined) this.moves.push(back)
    if (target !== undefined) return { type: 'moved', store: target }
    if (order === undefined) return { type: 'moved', ...(store && { store }), ...moved }
    this.moves.push(order)
    const { by, because } = order
    return {
      type: 'moved',
      ...(store && { store: { ...store, left: { by, as: ownerName('ops'), because, atMs: nowMs } } }),
    }
  }

  private serve(replica: string, bus: World['bus']): void {
    const listen = (
      subject: string,
      answer: (message: Message) => Answer | undefined,
      by: () => string = () => replica,
      of = group,
    ): void => {
      bus.subscribe(subject, ({ payload, replyTo }) => {
        const { request, message } = decodePacket(payload)
        const type = message.type as Request['type']
        this.requestCounts.set(type, (this.requestCounts.get(type) ?? 0) + 1)
        if (message.type === 'operate') this.orders.push(message)
        const reply = answer(message)
        if (reply === undefined || replyTo === undefined) return
        const subject = answerSubject(replyTo, { kind: 'replica', group: of, replica: by() })
        bus.publish(subject, encodePacket({ request, message: reply }))
      })
    }
    let round = 0
    listen(sees.status(group, replica, '*'), (message) => {
      const isMatch = message.type === 'status' && message.instances && replica === this.options.leader
      if (isMatch) round += 1
      return { ...this.report(replica), ...(isMatch && (this.options.services?.(round) ?? noServices)) }
    })
    const { leader, removed, isEarly } = this.options
    if ((leader === undefined && !isEarly) || removed === replica) {
      const of = this.options.namesakes?.[replica] ?? group
      const { voters = names, learners = [] } = this.report(replica)
      const known = { replicas: [...voters, ...learners], epoch: 4 as Epoch, horizon: 0 as Epoch }
      const welcome = { type: 'welcome', group: of, ...known, retentionMs: 3_600_000, leads: false } as const
      const isMatch = (message: Message): boolean => message.type === 'hello' && message.leaderless === true
      listen(sees.hello(manifest.name, '*'), (message) => (isMatch(message) ? welcome : undefined), undefined, of)
    }
    if (replica !== leader) return
    const { options } = this
    const welcome = (): Answer | undefined => {
      if (removed !== undefined && this.requestCounts.get('hello') === 1) return undefined
      const { welcomed: replicas = names } = options
      return { type: 'welcome', group, replicas, epoch: 4 as Epoch, horizon: 0 as Epoch, retentionMs: 3_600_000 }
    }
    const successor = (): string | undefined => this.changes.findLast((each) => each.startsWith('lead '))?.slice(5)
    listen(sees.hello(manifest.name, '*'), welcome, () => successor() ?? replica)
    listen(sees.operate(group, '*'), (message) => {
      if (options.ignoresOrders) return undefined
      if (message.type === 'reconfigure') return this.reconfigured(message)
      if (message.type === 'readJournals') return options.journals
      if (message.type === 'move') return this.moved(message)
      if (message.type === 'enter') return { type: 'entered', session: 1 as Revision }
      if (message.type === 'stay') return { type: 'stayed', session: message.session, isOver: true }
      if (message.type === 'act') {
        this.sessionOperations.push(...message.deeds)
        return { type: 'acted', session: message.session, n: message.n, done: [{}] }
      }
      if (options.operated !== undefined) return { type: 'operated', ...options.operated }
      return options.upgraded === undefined ? undefined : { type: 'upgraded', format: options.upgraded }
    })
    listen(sees.look(group, '*'), (message) => {
      if (message.type === 'search') return options.search ? options.search(message) : { type: 'searched', matches: [] }
      if (message.type === 'view') return viewed(message.place, options.keys?.[message.place] ?? [])
      if (message.type === 'survey') {
        const places = Object.keys(options.keys ?? {}) as Key[]
        return {
          type: 'surveyed',
          places: places.filter((key) => key.startsWith(`${message.kind}/`) && key > (message.after ?? '')),
        }
      }
      if (options.found === undefined) return undefined
      const notes = message.type === 'look' && message.notes && options.notes
      return { type: 'looked', epoch: 4 as Epoch, found: [options.found], ...(notes && { notes }) }
    })
  }
}

function viewed(key: Key, occupants: readonly KeyEntry[]): Answer {
  return { type: 'viewed', place: key, version: occupants[0]?.mark ?? (0 as Revision), occupants }
}
