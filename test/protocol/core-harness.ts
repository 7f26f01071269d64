import type { Command } from '@verdict/coordinator/internal'
import {
  type Digest,
  type IdKind,
  type InstanceId,
  ownerName,
  type ParticipantName,
  participantName,
  type TransactionId,
} from '@verdict/protocol'
import { Client } from './client.ts'
import { describeAddressee, describeMessage, describeRecord } from './describe-message.ts'
import { applied, newSpace, recordIn } from './log.ts'
import type { ModelMessage, Proposal, ToParticipant } from './message.ts'
import { idOf } from './names.ts'
import { newInstance, newParticipant, type ParticipantEvent } from './participant-state.ts'
import { advanceReplica, newReplica, type Replica, type ReplicaEvent } from './replica.ts'
import type { Plan } from './run.ts'
import { type Send, Service } from './service.ts'

interface Waiting {
  readonly from: string
  readonly mail: ModelMessage
}

/** More turns than any transcript needs. A transcript that does not end within them shows a bug in the cores. */
const maxTurns = 1_000

/**
 * Runs the parts of the model from a script: one transaction, with no time, network or disk except what the script
 * commands. Messages wait until `deliver` or `complete`, and rows until `flush` or `complete`. Each command prints one
 * line for each message or action.
 */
export class CoreHarness {
  readonly #services = new Map<ParticipantName, Service>()
  readonly #clients: Client[] = []
  readonly #lists: Digest[] = []
  /** Participants whose instances go by numbers: of any other there is one. */
  readonly #numbered = new Set<string>()
  #mark: IdKind = 'once'
  #log = newSpace()
  #term = 0
  #leader: { readonly name: string; readonly replica: Replica } | undefined
  #waiting: Waiting[] = []
  #lines: string[] = []

  /** Runs one line of a script. @throws Error when there is no such command. */
  run(line: string): readonly string[] {
    this.#lines = []
    const [command = '', ...words] = line.split(' ')
    const [actor = '', ...rest] = words
    const commands: Readonly<Record<string, () => void>> = {
      participants: () => {
        for (const word of words) this.#open(word)
      },
      lead: () => this.#lead(actor),
      'kept-id': () => {
        this.#mark = 'kept'
      },
      call: () => this.#begin(actor, rest, { calls: 1, isOneShot: false }),
      called: () => this.#called(actor, rest),
      defer: () => this.#begin(actor, rest, { calls: 2, isOneShot: false, defers: true }),
      submit: () => this.#begin(actor, rest, { calls: 0, isOneShot: true }),
      again: () => this.#again(actor),
      deliver: () => this.#deliver(words[0]),
      lose: () => this.#lose(actor),
      flush: () => this.#serviceOf(actor).flush(this.#id, this.#send),
      complete: () => this.#complete(),
      fail: () => this.#serviceOf(actor).fail(),
      refuse: () => this.#serviceOf(actor).refuse(),
      read: () => this.#serviceOf(actor).read(),
      crash: () => this.#crash(actor),
      timeout: () => this.#timeout(actor),
      inquire: () => this.#atInstance(actor, 'inquired'),
      'rollback-prepared': () => this.#serviceOf(actor).take({ kind: 'lost' }, this.#id, this.#send),
      resolve: () => this.#resolve(actor, rest.join(' ')),
      status: () => this.#status(),
    }
    const act = commands[command]
    if (act === undefined)
      throw new Error(`There is no command ${command}: expected ${Object.keys(commands).join(', ')}`)
    act()
    return this.#lines
  }

  get #id(): TransactionId {
    return idOf(this.#mark)
  }

  #show(line: string): void {
    const only = [...this.#services.keys()].filter((name) => !this.#numbered.has(name))
    this.#lines.push(only.reduce((text, name) => text.replaceAll(`${name}.1`, name), line))
  }

  readonly #listName = (digest: Digest): string => {
    if (!this.#lists.includes(digest)) this.#lists.push(digest)
    return `list ${String.fromCodePoint(65 + this.#lists.indexOf(digest))}`
  }

  readonly #send: Send = (from, mail) => {
    // A copy, because the sender goes on changing the parts.
    this.#waiting.push({ from, mail: structuredClone(mail) })
    this.#showSent({ from, mail }, '')
  }

  #showSent({ from, mail }: Waiting, fate: string): void {
    const to = describeAddressee(mail, (run) => this.#clients[run]?.name ?? 'client')
    this.#show(`${from} → ${to} ${fate}${describeMessage(mail, this.#listName)}`)
  }

  /** A participant, or with a number one more of its instances. */
  #open(word: string): void {
    const [name = '', number] = word.split('.')
    const known = this.#services.get(participantName(name))
    if (number !== undefined) this.#numbered.add(name)
    if (known === undefined) {
      const participant = newParticipant(participantName(name), 1)
      this.#services.set(participant.name, new Service(participant, this.#listName, (line) => this.#show(line)))
    } else known.participant.instances.push(newInstance(known.participant.name, known.participant.instances.length))
  }

  /** Another replica leads: it knows what the log holds, and nothing that the one before remembered. */
  #lead(name: string): void {
    this.#term += 1
    this.#leader = { name, replica: newReplica() }
    this.#atLeader({ kind: 'elected', term: this.#term, space: this.#log })
  }

  #begin(name: string, participants: readonly string[], way: Pick<Plan, 'calls' | 'isOneShot' | 'defers'>): void {
    const plan: Plan = {
      participants: participants.map((participant) => participantName(participant)),
      mayAbort: false,
      timesOut: true,
      operation: 'work',
      isCareless: false,
      isUnderLease: false,
      ...way,
    }
    const client = new Client(name, this.#clients.length, plan, this.#listName, (line) => this.#show(line))
    this.#clients.push(client)
    client.take({ kind: 'began' }, this.#id, this.#send)
  }

  /** Begins after all calls have replies, and shows the commit request. Other transcripts show the earlier steps. */
  #called(name: string, participants: readonly string[]): void {
    this.#begin(name, participants, { calls: 1, isOneShot: false })
    while (this.#clientOf(name)?.run.sealed === undefined) {
      if (this.#waiting.length === 0) throw new Error(`The calls of ${name} come to nothing.`)
      this.#lines = []
      this.#deliver(undefined)
    }
  }

  #again(name: string): void {
    const client = this.#clientOf(name)
    if (client === undefined) throw new Error(`There is no client ${name}.`)
    client.take({ kind: 'resent' }, this.#id, this.#send)
  }

  /** The time of a leader's work, or of an open branch, is over. */
  #timeout(name: string): void {
    if (name === this.#leader?.name) this.#atLeader({ kind: 'budgetSpent' })
    else this.#atInstance(name, 'ranOut')
  }

  #crash(name: string): void {
    const client = this.#clientOf(name)
    if (client !== undefined) client.isAlive = false
    else if (name === this.#leader?.name) {
      this.#leader = undefined
      this.#lose('leader')
    } else {
      this.#atInstance(name, 'crashed')
      const service = this.#serviceOf(name)
      const next = service.participant.instances.at(-1)?.name ?? name
      this.#show(`${next} starts, and finds on disk: ${service.onDisk}`)
      this.#atInstance(next, 'swept')
    }
  }

  /** Every message on its way arrives, or those for one of them; what they cause waits. */
  #deliver(to: string | undefined): void {
    for (const waiting of this.#take(to)) this.#arrive(waiting, to)
  }

  #lose(to: string): void {
    for (const waiting of this.#take(to)) this.#showSent(waiting, 'lost: ')
  }

  #take(to: string | undefined): readonly Waiting[] {
    const taken = this.#waiting.filter(({ mail }) => to === undefined || this.#isFor(mail, to))
    this.#waiting = this.#waiting.filter((waiting) => !taken.includes(waiting))
    return taken
  }

  /** Messages arrive and rows are written until nothing is left to happen. */
  #complete(): void {
    for (let turns = 0; turns < maxTurns; turns += 1) {
      const [next, ...rest] = this.#waiting
      this.#waiting = rest
      if (next !== undefined) this.#arrive(next)
      else if (![...this.#services.values()].some((service) => service.flush(this.#id, this.#send))) return
    }
    throw new Error('The scene does not come to rest.')
  }

  #isFor(mail: ModelMessage, to: string): boolean {
    switch (mail.to) {
      case 'log':
        return to === 'log'
      case 'group':
        return to === this.#leader?.name || to === 'leader'
      case 'participant':
        return to === mail.participant || to === (mail.instance ?? `${mail.participant}.${to.split('.')[1]}`)
      case 'run':
        return to === this.#clients[mail.run]?.name
    }
  }

  #arrive(waiting: Waiting, to?: string): void {
    const { mail } = waiting
    switch (mail.to) {
      case 'log':
        this.#append(mail)
        return
      case 'group':
        if (this.#leader === undefined) this.#showSent(waiting, 'lost: ')
        else this.#atLeader({ kind: 'received', mail, confirmed: true })
        return
      case 'participant':
        if (!this.#reach(mail, to)) this.#bounce(mail, waiting)
        return
      case 'run': {
        const client = this.#clients[mail.run]
        if (client?.isAlive) client.take({ kind: 'received', mail }, this.#id, this.#send)
        else this.#showSent(waiting, 'lost: ')
      }
    }
  }

  /** A majority of the group's disks has the entry: it is applied. */
  #append({ command, term }: Proposal): void {
    const { space, result } = applied(this.#log, command)
    this.#log = space
    this.#show(`log has on disk: ${this.#record}`)
    this.#atLeader({ kind: 'applied', space, result, own: term === this.#term })
  }

  /** Whether the named instance listens, or any if none is named. */
  #reach(mail: ToParticipant, to = ''): boolean {
    const service = this.#serviceOf(mail.participant)
    const indexes =
      mail.instance === 'all'
        ? service.indexes
        : [service.indexOfInstance(mail.instance ?? instanceIn(to))].filter((n) => n >= 0)
    for (const instance of indexes) service.take({ kind: 'received', instance, mail }, this.#id, this.#send)
    return indexes.length > 0
  }

  /** The bus reports to a leader that no instance listens there. */
  #bounce({ participant, instance, message: { type } }: ToParticipant, waiting: Waiting): void {
    this.#showSent(waiting, 'lost: ')
    if (instance !== undefined && instance !== 'all' && (type === 'prepare' || type === 'outcome'))
      this.#atLeader({ kind: 'unreachable', participant, instance, sent: type })
  }

  #atLeader(event: ReplicaEvent): void {
    if (this.#leader === undefined) return
    const { name, replica } = this.#leader
    advanceReplica(replica, event, this.#id, (mail) => this.#send(name, mail))
  }

  #atInstance(name: string, kind: Exclude<ParticipantEvent['kind'], 'received' | 'lost'>): void {
    const service = this.#serviceOf(name)
    const instance = service.indexOfInstance(instanceIn(name))
    service.take({ kind, instance }, this.#id, this.#send)
  }

  /** An operator has repaired the data of a hazard, and resolves the hazard. The leader proposes that to the log. */
  #resolve(name: string, because: string): void {
    const participant = participantName(name)
    const resolution = { by: 'an operator', as: ownerName('operator'), because, atMs: 0 }
    const command: Command = { kind: 'resolve', id: this.#id, participant, resolution }
    this.#send(this.#leader?.name ?? 'no leader', { to: 'log', term: this.#term, command })
  }

  #status(): void {
    const latest = this.#clients.filter((client) => client === this.#clientOf(client.name))
    for (const { name, knows } of latest) this.#show(`${name} ${knows}`)
    this.#show(`log has on disk: ${this.#record}`)
    for (const [name, { onDisk }] of this.#services) this.#show(`${name} has on disk: ${onDisk}`)
  }

  get #record(): string {
    return describeRecord(recordIn(this.#log, this.#id), this.#listName)
  }

  #clientOf(name: string): Client | undefined {
    return this.#clients.findLast((client) => client.name === name)
  }

  #serviceOf(name: string): Service {
    const service = this.#services.get(participantName(name.split('.')[0] ?? ''))
    if (service === undefined) throw new Error(`There is no participant ${name}.`)
    return service
  }
}

/** The instance that a script names: `orders.2`, where `orders` is any. */
function instanceIn(name: string): InstanceId | undefined {
  return name.includes('.') ? (name as InstanceId) : undefined
}
