import { ClientError, connect, InDoubt, type Snapshot, TransactionAborted, type Verdict } from '@verdict/client'
import { defineParticipant } from '@verdict/participant'
import type { GroupId, OperationContract } from '@verdict/protocol'
import { maxBarrierMs } from '@verdict/protocol/internal'
import type { SeededRandom, SimulatedWorld, Simulation } from '@verdict/runtime/simulated'
import { ConnectionLostError, type SimulatedSession, SimulatedSqlError } from '@verdict/testing'
import type { Bank, CustomService } from '../bank.ts'
import type { ObservedClient } from '../clients.ts'
import { connectOwner, hasShortPath } from '../short-path.ts'
import type { CustomWorkload } from '../system.ts'
import { secondGroupName, startSecondGroup } from './second-group.ts'
import type { SnapshotChecker, Write, WriteKind } from './snapshot-checker.ts'
import { budgetMs, type SnapshotConfig } from './snapshot-config.ts'

interface Service {
  readonly name: string
  readonly operations: {
    readonly write: OperationContract<Pick<Write, 'row' | 'bit'>, void>
    /** Returns the rows of all writers. */
    readonly read: OperationContract<object, readonly number[]>
  }
}

/** A reader or a writer, across the restarts of its process. */
interface Actor extends ObservedClient {
  /** How many snapshots or writes it has begun. */
  begun: number
}

/** The time limit of a snapshot that must succeed. It has room for the recovery from earlier faults. */
const patientBudgetMs = 30_000

/** What a writer does on one cue. The second write is an effect of the first. */
const series: readonly (readonly WriteKind[])[] = [
  ['logged'],
  ['logged'],
  ['logged', 'one-phase'],
  ['one-phase', 'one-phase'],
  ['plain', 'one-phase'],
  ['one-phase', 'plain'],
]

/**
 * Readers that take snapshots, and writers that work only on cue, so that few writes suffice to race with each step of
 * a snapshot.
 */
export class SnapshotWorkload implements CustomWorkload {
  readonly #simulation: Simulation
  readonly #checker: SnapshotChecker
  readonly #config: SnapshotConfig
  readonly #random: SeededRandom
  readonly #secondGroup: GroupId | undefined
  readonly #begun = Promise.withResolvers<void>()
  readonly #calm = Promise.withResolvers<void>()
  /** The functions that wake idle writers, by the name of their process. */
  readonly #idle = new Map<string, (lateBank: string | undefined) => void>()
  readonly #started = new Set<string>()
  readonly #finished = new Set<Actor>()
  #banks: readonly Bank[] = []
  #actors: readonly Actor[] = []
  #isCalm = false

  constructor(simulation: Simulation, checker: SnapshotChecker, config: SnapshotConfig) {
    this.#simulation = simulation
    this.#checker = checker
    this.#config = config
    this.#random = simulation.random.fork('cues')
    this.#secondGroup = config.workload.hasSecondGroup ? startSecondGroup(simulation) : undefined
  }

  readonly serve: CustomService = async (name, resource, options) => {
    const operations = {
      write: async ({ row, bit }: Write, { table }: SimulatedSession) => void (await table.add(row, bit)),
      read: (_: object, { table }: SimulatedSession) =>
        Promise.all(this.#checker.rows.map(async (row) => Number((await table.peek(row)) ?? 0))),
    }
    const serving = await defineParticipant({ name, resource, operations }).serve(options)
    this.#started.add(options.world.name)
    return serving
  }

  createClients(banks: readonly Bank[]): readonly ObservedClient[] {
    const { readers, writers, hasSecondGroup } = this.#config.workload
    const create = (name: string, main: (actor: Actor, world: SimulatedWorld) => Promise<void>): Actor => {
      const process = this.#simulation.process(name, (world) => main(actor, world))
      const actor: Actor = { process, results: [], isDone: false, begun: 0 }
      return actor
    }
    const names = (role: string, length: number): string[] => Array.from({ length }, (_, at) => `${role}-${at + 1}`)
    this.#banks = banks
    this.#checker.rows.push(...names('writer', writers), ...(hasSecondGroup ? [secondGroupName] : []))
    this.#actors = [
      ...names('reader', readers).map((name) => create(name, (actor, world) => this.#runReader(actor, world))),
      ...this.#checker.rows.map((name) => create(name, (actor, world) => this.#runWriter(actor, world))),
    ]
    return this.#actors
  }

  /** Whether all clients are connected, and all instances serve. */
  get isReady(): boolean {
    const { banks, instances } = this.#config.size
    return this.#started.size === this.#actors.length + banks * instances
  }

  /** Whether each reader has taken the snapshots that are meant to meet faults. */
  get isFinished(): boolean {
    return this.#finished.size === this.#config.workload.readers
  }

  /** Whether all readers are done, and no write is in progress. */
  get isDone(): boolean {
    return this.#actors.every(({ isDone, process }) => isDone || this.#idle.has(process.name))
  }

  begin(): void {
    this.#begun.resolve()
    this.cue()
  }

  onCalm(): void {
    this.#isCalm = true
    this.#calm.resolve()
  }

  /** Makes one idle writer begin. Its last write goes to `lateBank`, which pins its snapshot after the others. */
  cue(lateBank?: string): void {
    if (this.#idle.size === 0) return
    const [name, wake] = this.#random.pick([...this.#idle])
    this.#idle.delete(name)
    wake(lateBank)
  }

  async #runReader(reader: Actor, world: SimulatedWorld): Promise<void> {
    const { workload, level } = this.#config
    const verdict = await connect({ world, owner: world.random.pick(['reports', 'backups']), group: 'main' })
    this.#started.add(world.name)
    await this.#begun.promise
    while (reader.begun < workload.snapshotsPerReader) {
      await pause(world, 25)
      reader.begun += 1
      await this.#takeSnapshot(verdict, world)
    }
    this.#finished.add(reader)
    await this.#calm.promise
    await pause(world, 1)
    // One more snapshot shows that the faults have left no barrier, gate or place in the queue behind.
    if (level !== 'none' && reader === this.#actors[0]) await this.#takeSnapshot(verdict, world)
    reader.isDone = true
  }

  async #takeSnapshot(verdict: Verdict, world: SimulatedWorld): Promise<void> {
    const [checker, { level }] = [this.#checker, this.#config]
    const { random, name: reader } = world
    const banks = this.#drawBanks(random, random.pick([2, 3]))
    const ignoreGroups = this.#secondGroup !== undefined && random.chance(0.4) ? [this.#secondGroup] : []
    const ignoresSecondGroup = ignoreGroups.length > 0
    const mustOpen = this.#isCalm || level === 'none'
    const calledAtMs = this.#simulation.nowMs
    const read = async (snapshot: Snapshot): Promise<void> => {
      const callbackAtMs = this.#simulation.nowMs
      await pause(world, 20)
      const values = await Promise.all(
        banks.map(async (bank) => [bank, await snapshot.on<Service>(bank).read({})] as const),
      )
      checker.check({ reader, calledAtMs, callbackAtMs, ignoresSecondGroup, values: new Map(values) })
    }
    try {
      const options = { budgetMs: mustOpen ? patientBudgetMs : budgetMs, ignoreGroups }
      const { attempts, heldMs } = await verdict.snapshot(banks, read, options)
      checker.reach(attempts === 1 ? 'accepted at the first attempt' : 'accepted after a spoiled attempt')
      if (ignoresSecondGroup) checker.reach('accepted with an ignored group')
      if (level === 'none' && attempts > 1) checker.fail(`${reader} needed ${attempts} attempts without any fault`)
      if (level === 'readers' && heldMs > maxBarrierMs) checker.fail(`a barrier has stood for ${heldMs} ms`)
    } catch (error) {
      const code = error instanceof ClientError ? error.code : undefined
      const namesGroup = this.#secondGroup !== undefined && String(error).includes(`['${this.#secondGroup}']`)
      if (code === 'snapshot-refused' && namesGroup && !ignoresSecondGroup) checker.reach('refused: another group')
      else if (code === 'snapshot-unavailable' && !mustOpen) checker.reach('unavailable within the budget')
      else if (error instanceof TransactionAborted && !mustOpen) checker.reach('aborted in the callback')
      else checker.fail(`the snapshot of ${reader} has failed: ${String(error)}`)
    }
  }

  async #runWriter(writer: Actor, world: SimulatedWorld): Promise<void> {
    const { name: row, random } = world
    const isOfSecondGroup = row === secondGroupName
    this.#idle.delete(row)
    const verdict = await connectOwner(this.#simulation, {
      world,
      owner: 'shop',
      group: isOfSecondGroup ? secondGroupName : 'main',
    })
    this.#started.add(row)
    while (writer.begun < this.#config.workload.writesPerWriter) {
      const lateBank = await new Promise<string | undefined>((resolve) => this.#idle.set(row, resolve))
      await pause(world, 2)
      const names = this.#banks.map(({ name }) => name)
      const last = lateBank ?? random.pick(names)
      const first = random.pick(names.filter((name) => name !== last))
      const kinds = isOfSecondGroup ? (['logged'] as const) : random.pick(series)
      for (const [at, kind] of kinds.entries()) {
        const local = at === kinds.length - 1 ? last : first
        const banks = kind === 'logged' ? random.pick([names, [first, last]]) : [local]
        const write = { row, bit: 2 ** writer.begun, kind, banks, isOfSecondGroup }
        writer.begun += 1
        await this.#write(verdict, world, write)
      }
    }
    writer.isDone = true
  }

  async #write(verdict: Verdict, world: SimulatedWorld, write: Write): Promise<void> {
    const { row, bit, banks, kind } = write
    const longWait = hasShortPath(this.#simulation) ? 'visible' : 'applied'
    const options = { budgetMs, wait: world.random.pick(['decided', longWait] as const) }
    this.#checker.writeBegan(write)
    try {
      if (kind === 'plain') await this.#writePlainly(world, write)
      else if (world.random.chance(0.5)) {
        const calls = banks.map((bank) => verdict.call<Service>(bank).write({ row, bit }))
        await verdict.submit(calls, options)
      } else {
        await verdict.transaction(
          (tx) => Promise.all(banks.map((bank) => tx.on<Service>(bank).write({ row, bit }))),
          options,
        )
      }
      this.#checker.writeEnded(write)
    } catch (error) {
      const expected = [TransactionAborted, InDoubt, ConnectionLostError, SimulatedSqlError]
      if (!expected.some((type) => error instanceof type)) throw error
      this.#checker.writeEnded(write, String(error))
    }
  }

  /** Writes in one request, so that a writer that dies leaves no lock. */
  async #writePlainly({ name, clock }: SimulatedWorld, { row, bit, banks }: Write): Promise<void> {
    for (const { database } of this.#banks.filter((bank) => banks.includes(bank.name))) {
      const connection = await database.connect(name, clock)
      const written = connection.request(async (backend) => {
        backend.begin(budgetMs)
        await backend.add(row, bit, 0).catch((error: unknown) => {
          backend.rollback()
          throw error
        })
        await backend.commit()
      })
      await written.finally(() => connection.close())
    }
  }

  #drawBanks(random: SeededRandom, count: number): readonly string[] {
    const names = this.#banks.map(({ name }) => name)
    while (names.length > count) names.splice(random.integer(0, names.length - 1), 1)
    return names
  }
}

/** Waits for a random time. It never resolves in a process that has died. */
function pause({ clock, random }: SimulatedWorld, maxMs: number): Promise<void> {
  return new Promise((resolve) => clock.after(random.between(0, maxMs), resolve))
}
