import {
  ClientError,
  CommittedWithHazards,
  type Doubt,
  InDoubt,
  LeaseLost,
  LeaseUnavailable,
  type Transaction,
  TransactionAborted,
  type Verdict,
} from '@verdict/client'
import { parseId, type TransactionId } from '@verdict/protocol'
import type { SeededRandom, SimulatedProcess, SimulatedWorld, Simulation } from '@verdict/runtime/simulated'
import { type AppendedEntries, settingName } from './appended-setting.ts'
import { accounts, type Bank, type BankContract, type NumberedCall } from './bank.ts'
import { InvariantError } from './invariant-error.ts'
import { connectOwner } from './short-path.ts'

const textEncoder = new TextEncoder()
const textDecoder = new TextDecoder()

/** The result that a client got for one transaction id. */
export interface ClientResult {
  readonly client: string
  readonly id: TransactionId
  /** `refused`: this run had no effect and left no record of the id. `expired`: the outcome is no longer known. */
  readonly outcome: 'committed' | 'aborted' | 'refused' | 'read-only' | 'expired'
  /** Whether the result reports that a participant could not apply the commit. */
  readonly hazards: boolean
  /** Whether the result reports that every branch has applied the commit. */
  readonly isApplied: boolean
  /** The participants that the receipt names, if the run has returned one. */
  readonly participants?: readonly string[] | undefined
  /** When the run began, and when it returned. */
  readonly startedAtMs: number
  readonly atMs: number
  /** Only for audits: the sum over all banks, read under locks. */
  readonly total?: number
  /** Only for notifications: names of the banks whose listeners get one. */
  readonly announcedAt?: readonly string[]
  /** Calls that the transaction has deferred. */
  readonly deferred?: readonly DeferredByClient[]
}

/** What the system, its faults and its invariants need of a client. */
export type ObservedClient = Pick<Client, 'process' | 'results' | 'isDone'>

export interface DeferredByClient extends NumberedCall {
  /** The bank whose database keeps the call first. */
  readonly storingBank: string
}

export interface Workload {
  readonly transactions: number
  /** Share of one-shot transactions. */
  readonly oneShots: number
  /** Share of transfers inside one bank, which are committed in one phase. */
  readonly lone: number
  /** Share of the other transfers that go from one bank to all others. */
  readonly wide: number
  /** Share of debits that are made in two calls. */
  readonly split: number
  /** Share of one-shot transactions that only read, or that write only in some of their runs. */
  readonly glances: number
  /** Share of audits, which read every account under locks. */
  readonly audits: number
  /** Share of audits that also move money inside one bank, which then decides (rule R9). 0 unless it is given. */
  readonly writingAudits: number
  /** Share of transactions that notify listeners and write no row (rule R10). */
  readonly announcements: number
  /** Share of moves by operations that return before their statements are sent (rule R5). */
  readonly unseen: number
  /** Share of runs under a kept id, which the client repeats until it has a result. */
  readonly kept: number
  /** How often a client runs a transaction under a kept id of another client, perhaps at the same time. */
  readonly overlapping: number
  /** Share of interactive transactions whose clients ignore a failed call (rule R5). */
  readonly careless: number
  /** Share of one-shot transactions whose calls run one after another, and of serializable transactions (rule R7). */
  readonly ordered: number
  readonly serializable: number
  /** How often a run under a kept id has other calls than the runs before it. Only one of them may commit. */
  readonly fickle: number
  /** Share of transactions whose clients wait until every branch has applied the commit. */
  readonly applied: number
  /** Share of kept ids that are first used when the group is about to delete the records of their epoch. */
  readonly late: number
  /** Share of runs under a kept id that make no call. */
  readonly idle: number
  /** How often a client requests the outcome of one transaction with the branch list of another one. */
  readonly mixed: number
  /** Share of transfers that also append to a setting. 0 unless it is given. */
  readonly guarded: number
  /**
   * What isolates those transactions from each other: a lock (1), or the condition that the setting is as they read it
   * (0).
   */
  readonly locked: number
  /** Share of transfers that also defer calls. 0 unless it is given. */
  readonly deferring: number
  /**
   * Share of the transactions of `JobClient` that defer a backlog of faulty jobs. 0 unless it is given, and then there
   * is no such client.
   */
  readonly faultyJobs: number
  readonly budgetMs: number
}

interface Leg {
  readonly bank: string
  readonly account: string
  readonly amount: number
  readonly unseen: boolean
}

/** The calls of a transfer. A kept id always has the same ones. */
interface Transfer {
  /** Amounts whose sum is 0. */
  readonly legs: readonly Leg[]
  readonly oneShot: boolean
  /** Only for one-shot transactions: the calls run one after another. */
  readonly ordered: boolean
  readonly serializable: boolean
  readonly wait: 'visible' | 'applied'
}

/** What all clients of a history share. */
export interface SharedNotes {
  /** Transfers under kept ids whose outcome no client has yet. */
  readonly openKeys: Map<TransactionId, Transfer>
  /** Transactions that were in doubt. */
  readonly doubts: Doubt[]
  /** Transactions that append to the setting. */
  readonly guarded: Set<TransactionId>
}

type Run = () => Promise<{
  readonly receipt: {
    readonly id: TransactionId
    readonly path?: string
    readonly participants?: readonly string[]
    readonly applied: boolean
    readonly hazards?: unknown
  }
}>

/** Longest time for which a client leaves a kept id unused, however slowly the epochs move. */
const maxQueuedMs = 8_000
/** How often it checks whether that time is over. */
const queuePauseMs = 20

/** How long a client waits for the lock of the setting. Half of the clients abort before that. */
const lockTimeoutMs = 4_000

/** The reason with which a client aborts its wait for a lock. */
class WaitAborted extends Error {}

/**
 * A client process: it runs transactions one after another. After a crash it repeats those whose kept ids are
 * on its disk.
 */
export class Client {
  readonly process: SimulatedProcess
  readonly results: ClientResult[] = []
  /** Set when the client has run all its transactions and knows the outcome of every kept id. */
  isDone = false
  readonly #banks: readonly Bank[]
  readonly #workload: Workload
  readonly #simulation: Simulation
  readonly #notes: SharedNotes
  readonly #horizon: () => number
  #left: number

  /** `horizon` returns the group's: records of ids up to this epoch may be deleted. */
  constructor(
    simulation: Simulation,
    name: string,
    banks: readonly Bank[],
    workload: Workload,
    notes: SharedNotes,
    horizon: () => number,
  ) {
    this.#simulation = simulation
    this.#notes = notes
    this.#horizon = horizon
    this.#banks = banks
    this.#workload = workload
    this.#left = workload.transactions
    this.process = simulation.process(name, (world) => this.#main(world))
  }

  async #main(world: SimulatedWorld): Promise<void> {
    const verdict = await connectOwner(this.#simulation, { world, owner: 'teller', group: 'main', leaseTtlMs: 2_000 })
    for (const [key, value] of world.disk.list('kept/')) {
      const transfer = JSON.parse(textDecoder.decode(value)) as Transfer
      await this.#repeat(verdict, world, key.slice('kept/'.length) as TransactionId, transfer)
    }
    while (this.#left > 0) {
      this.#left -= 1
      const others = [...this.#notes.openKeys]
      if (others.length > 0 && world.random.chance(this.#workload.overlapping)) {
        await this.#repeat(verdict, world, ...world.random.pick(others))
      } else await this.#runOne(verdict, world)
    }
    this.isDone = true
  }

  async #runOne(verdict: Verdict, world: SimulatedWorld): Promise<void> {
    const { random, disk } = world
    if (this.#workload.guarded > 0 && random.chance(this.#workload.guarded)) return await this.#append(verdict, world)
    if (this.#workload.deferring > 0 && random.chance(this.#workload.deferring))
      return await this.#defer(verdict, world)
    if (random.chance(this.#workload.audits)) return await this.#audit(verdict, world)
    if (random.chance(this.#workload.glances)) return await this.#glance(verdict, world)
    if (random.chance(this.#workload.announcements)) return await this.#announce(verdict, world)
    const transfer = this.#drawTransfer(random)
    if (!random.chance(this.#workload.kept)) {
      await this.#runToOutcome(verdict, world, () => this.#run(verdict, world, transfer, undefined))
      return
    }
    const id = verdict.newId()
    // The client stores the kept id before it uses it: all runs under one key must have one outcome.
    await disk.commit(new Map([[`kept/${id}`, textEncoder.encode(JSON.stringify(transfer))]]))
    this.#notes.openKeys.set(id, transfer)
    if (random.chance(this.#workload.late)) await this.#untilItIsLate(world, id)
    await this.#repeat(verdict, world, id, transfer)
  }

  /**
   * Moves money and appends to the setting, either under a lock or in a transaction that has read the setting. Either
   * way no entry may be lost.
   */
  async #append(verdict: Verdict, world: SimulatedWorld): Promise<void> {
    const setting = verdict.setting<AppendedEntries>(settingName)
    const { legs } = this.#drawTransfer(world.random)
    const add = async (tx: Transaction, before: AppendedEntries = [], token = 0): Promise<void> => {
      this.#notes.guarded.add(tx.id)
      for (const { bank, unseen: _, ...move } of legs) await tx.on<BankContract>(bank).move(move)
      await tx.set(setting, [...before, [token, tx.id]])
    }
    const options = { budgetMs: this.#workload.budgetMs }
    if (this.#workload.locked === 0) {
      const run = (): ReturnType<Run> =>
        verdict.transaction(async (tx) => await add(tx, await tx.get(setting)), options)
      return await this.#runToOutcome(verdict, world, run)
    }
    const { clock, random } = world
    const abort = new AbortController()
    const timer = clock.after(random.between(0, 2 * lockTimeoutMs), () => abort.abort(new WaitAborted()))
    try {
      const releaseWhen = random.chance(0.5) ? 'disconnected' : 'expired'
      const lease = await verdict.lock(settingName, { waitMs: lockTimeoutMs, releaseWhen, signal: abort.signal })
      if (abort.signal.aborted) throw new InvariantError(`${settingName} went to a client that had given up`)
      timer.cancel()
      const before = (await setting.get())?.value
      const run = (): ReturnType<Run> => lease.transaction((tx) => add(tx, before, lease.token), options)
      await this.#runToOutcome(verdict, world, run)
      await lease.release()
    } catch (error) {
      const nothingBegun = [LeaseUnavailable, LeaseLost, ClientError, WaitAborted]
      if (!nothingBegun.some((known) => error instanceof known)) throw error
    } finally {
      timer.cancel()
    }
  }

  /**
   * Moves money, or nothing, and defers calls to some banks. Either these keep the calls themselves, or another one
   * does and passes them on: by an operation of the transaction, or of a call that is deferred itself.
   */
  async #defer(verdict: Verdict, world: SimulatedWorld): Promise<void> {
    const { random } = world
    const isOneShot = random.chance(0.3)
    const legs = isOneShot || random.chance(0.8) ? this.#drawTransfer(random).legs : []
    const calls = Array.from({ length: random.integer(1, 3) }, (_, index): NumberedCall => {
      const undoneAt = random.chance(0.5) ? { undoneAt: random.pick(this.#banks).name } : {}
      return { n: index + 1, to: random.pick(this.#banks).name, ...undoneAt }
    })
    const storingBank = isOneShot || random.chance(0.6) ? random.pick(this.#banks).name : undefined
    const isLater = random.chance(0.3)
    const { budgetMs } = this.#workload
    const work = async (tx: Transaction): Promise<void> => {
      for (const { bank, unseen: _, ...move } of legs) await tx.on<BankContract>(bank).move(move)
      if (storingBank !== undefined && isLater) tx.after<BankContract>(storingBank).defer({ calls })
      else if (storingBank !== undefined) await tx.on<BankContract>(storingBank).defer({ calls })
      else
        for (const { n, to, undoneAt } of calls) {
          if (undoneAt === undefined) tx.after<BankContract>(to).count({ n })
          else
            tx.after<BankContract>(to, { otherwise: verdict.call<BankContract>(undoneAt).release({ n }) }).charge({ n })
        }
    }
    const submit = (): ReturnType<Run> => {
      const moves = legs.map(({ bank, account, amount }) => verdict.call<BankContract>(bank).move({ account, amount }))
      const defer = verdict.call<BankContract>(storingBank ?? '').defer({ calls })
      return isLater
        ? verdict.submit(moves, { budgetMs, after: [defer] })
        : verdict.submit([...moves, defer], { budgetMs })
    }
    const run = isOneShot ? submit : (): ReturnType<Run> => verdict.transaction(work, { budgetMs })
    const deferred = calls.map((call) => ({ ...call, storingBank: storingBank ?? call.to }))
    await this.#runToOutcome(verdict, world, run, { deferred })
  }

  /** Waits until the group is one epoch away from deleting the id's record. */
  async #untilItIsLate({ clock, random }: SimulatedWorld, id: TransactionId): Promise<void> {
    const endsAtMs = clock.nowMs() + maxQueuedMs
    while (this.#horizon() < parseId(id).epoch - 1 && clock.nowMs() < endsAtMs)
      await new Promise<void>((resolve) => clock.after(queuePauseMs * random.between(1, 2), resolve))
  }

  /**
   * Repeats the transfer under its kept id until there is a final result: an outcome, or a refusal that a retry
   * would not change.
   */
  async #repeat(verdict: Verdict, world: SimulatedWorld, id: TransactionId, transfer: Transfer): Promise<void> {
    while (!(await this.#recordResult(id, () => this.#run(verdict, world, transfer, id)))) {
      await new Promise<void>((resolve) => world.clock.after(200, resolve))
    }
    await world.disk.commit(new Map([[`kept/${id}`, undefined]]))
    this.#notes.openKeys.delete(id)
  }

  #run(verdict: Verdict, world: SimulatedWorld, transfer: Transfer, id: TransactionId | undefined): ReturnType<Run> {
    const isFickle = id !== undefined && world.random.chance(this.#workload.fickle)
    const isIdle = id !== undefined && world.random.chance(this.#workload.idle)
    const { legs, oneShot, ordered, serializable, wait } = isFickle ? this.#drawTransfer(world.random) : transfer
    const isolation = serializable ? ({ isolation: 'serializable' } as const) : {}
    const options = { budgetMs: this.#workload.budgetMs, wait }
    if (oneShot && !isIdle) {
      const calls = legs.map(({ bank, unseen, ...move }) => {
        const { move: moved, moveUnseen } = verdict.call<BankContract>(bank)
        return unseen ? moveUnseen(move) : moved(move)
      })
      return verdict.submit(calls, { ...options, ...isolation, ordered, ...(id === undefined ? {} : { id }) })
    }
    const isCareless = world.random.chance(this.#workload.careless)
    const work = async (tx: Transaction): Promise<void> => {
      for (const { bank, unseen, ...move } of isIdle ? [] : legs) {
        const { move: moved, moveUnseen } = tx.on<BankContract>(bank)
        const called = unseen ? moveUnseen(move) : moved(move)
        await (isCareless ? called.catch(() => {}) : called)
      }
      if (id === undefined && world.random.chance(0.05)) throw new Error('the client changed its mind')
    }
    return id === undefined ? verdict.transaction(work, options) : verdict.transaction(work, { ...options, id })
  }

  async #audit(verdict: Verdict, world: SimulatedWorld): Promise<void> {
    const order = world.random.chance(0.5) ? this.#banks : this.#banks.toReversed()
    if (world.random.chance(0.5)) {
      let read: number | undefined // only the first leader returns the values
      const submit = async (): ReturnType<Run> => {
        const calls = order.map(({ name }) => verdict.call<BankContract>(name).read({}))
        const { values, receipt } = await verdict.submit(calls, { budgetMs: this.#workload.budgetMs })
        read = values?.reduce((sum, value) => sum + value, 0)
        return { receipt }
      }
      await this.#recordResult(undefined, submit, () => (read === undefined ? {} : { total: read }))
      return
    }
    const { writingAudits } = this.#workload
    const writer = writingAudits > 0 && world.random.chance(writingAudits) ? world.random.pick(order) : undefined
    let total = 0
    const work = async (tx: Transaction): Promise<void> => {
      total = 0
      for (const bank of order) total += await tx.on<BankContract>(bank.name).read({})
      if (writer === undefined) return
      for (const amount of [-1, 1])
        await tx.on<BankContract>(writer.name).move({ account: world.random.pick(accounts), amount })
    }
    await this.#recordResult(
      undefined,
      () => verdict.transaction(work, { budgetMs: this.#workload.budgetMs }),
      () => ({ total }),
    )
  }

  /** Runs one-shot transactions that only read. Some are declared read-only, others may write when they run again. */
  async #glance(verdict: Verdict, world: SimulatedWorld): Promise<void> {
    const { random } = world
    const options = { budgetMs: this.#workload.budgetMs }
    const banks = random.chance(0.5) ? [random.pick(this.#banks)] : this.#banks
    const calls = random.chance(0.5)
      ? banks.map(({ name }) => verdict.call<BankContract>(name).sum({}))
      : banks.map(({ name }) =>
          verdict.call<BankContract>(name).level({ rich: random.pick(accounts), poor: random.pick(accounts) }),
        )
    if (!random.chance(this.#workload.kept)) {
      await this.#runToOutcome(verdict, world, () => verdict.submit(calls, options))
      return
    }
    // The second run may have something to write, but must return the outcome of the first.
    const id = verdict.newId()
    for (let runs = 0; runs < 2; runs += 1) {
      await this.#recordResult(id, () => verdict.submit(calls, { ...options, id }))
      await new Promise<void>((resolve) => world.clock.after(random.between(0, 500), resolve))
    }
  }

  /**
   * Sends a notification, an effect without a row. Alone the transaction commits; with other branches it cannot be
   * prepared.
   */
  async #announce(verdict: Verdict, world: SimulatedWorld): Promise<void> {
    const { random } = world
    const banks = random.chance(0.7) ? [random.pick(this.#banks)] : this.#banks
    const announcedAt = banks.map(({ name }) => name)
    const text = `${this.process.name} ${this.#left}`
    const run = random.chance(0.5)
      ? () => verdict.submit(announcedAt.map((name) => verdict.call<BankContract>(name).announce({ text })))
      : () =>
          verdict.transaction(async (tx) => {
            for (const name of announcedAt) await tx.on<BankContract>(name).announce({ text })
          })
    await this.#runToOutcome(verdict, world, run, { announcedAt })
  }

  /** Runs a transaction as `#recordResult` does. If the commit is in doubt, requests the outcome until there is one. */
  async #runToOutcome(
    verdict: Verdict,
    world: SimulatedWorld,
    run: Run,
    more: Partial<ClientResult> = {},
  ): Promise<void> {
    let doubt: Doubt | undefined
    const listening = async (): ReturnType<Run> => {
      try {
        return await run()
      } catch (error) {
        if (error instanceof InDoubt) doubt = error.doubt
        throw error
      }
    }
    if (await this.#recordResult(undefined, listening, () => more)) return
    if (doubt?.lone === undefined && doubt?.logged === undefined) return
    const whole = doubt
    const { id } = whole
    const { doubts } = this.#notes
    doubts.push(whole)
    for (;;) {
      try {
        const queried = world.random.chance(this.#workload.mixed) ? { ...world.random.pick(doubts), id } : whole
        const found = await verdict.outcome(queried, { budgetMs: 6_000 })
        const hasRead = found.outcome === 'committed' && found.receipt.path === 'read-only'
        this.#record(id, hasRead ? 'read-only' : found.outcome, more)
        return
      } catch (error) {
        // The list was that of another transaction.
        if (error instanceof ClientError) continue
        if (error instanceof CommittedWithHazards) {
          this.#record(id, 'committed', { hazards: true })
          return
        }
        if (!(error instanceof InDoubt)) throw error
        // An expired outcome is no longer known.
        if (error.expired) return
        await new Promise<void>((resolve) => world.clock.after(200, resolve))
      }
    }
  }

  /** Records the result. Returns false if a repeated run can return more. */
  async #recordResult(
    idempotencyKey: TransactionId | undefined,
    run: Run,
    more: () => Partial<ClientResult> = () => ({}),
  ): Promise<boolean> {
    const startedAtMs = this.#simulation.nowMs
    try {
      const { receipt } = await run()
      const outcome = receipt.path === 'read-only' ? 'read-only' : 'committed'
      const isApplied = receipt.applied && receipt.hazards === undefined
      this.#record(receipt.id, outcome, { startedAtMs, isApplied, participants: receipt.participants, ...more() })
      return true
    } catch (error) {
      if (error instanceof CommittedWithHazards) {
        this.#record(error.id, 'committed', { startedAtMs, hazards: true })
        return true
      }
      // A fickle or idle client has run the id with other calls, or with none. The refusal claims that it committed.
      const isReused = error instanceof ClientError && error.code === 'idempotency-key-reused'
      if (isReused && idempotencyKey !== undefined && (this.#workload.fickle > 0 || this.#workload.idle > 0)) {
        this.#record(idempotencyKey, 'committed', { startedAtMs })
        return true
      }
      if (error instanceof InDoubt) {
        if (error.expired) this.#record(error.id, 'expired', { startedAtMs })
        return error.expired
      }
      if (!(error instanceof TransactionAborted)) throw error
      // If nothing is recorded under a kept id, the client runs it again when a retry can help.
      if (idempotencyKey !== undefined && !error.recorded && error.retryable) return false
      this.#record(error.id, error.recorded ? 'aborted' : 'refused', { startedAtMs })
      return true
    }
  }

  #record(id: TransactionId, outcome: ClientResult['outcome'], more: Partial<ClientResult> = {}): void {
    const atMs = this.#simulation.nowMs
    this.results.push({
      client: this.process.name,
      id,
      outcome,
      hazards: false,
      isApplied: false,
      startedAtMs: atMs,
      atMs,
      ...more,
    })
  }

  #drawTransfer(random: SeededRandom): Transfer {
    const from = random.pick(this.#banks)
    const others = this.#banks.filter((bank) => bank !== from)
    const to = random.chance(this.#workload.lone)
      ? [from]
      : random.chance(this.#workload.wide)
        ? others
        : [random.pick(others)]
    const amount = random.integer(1, 60)
    const credits = to.map((bank, index) => ({
      bank: bank.name,
      account: random.pick(accounts),
      // The first bank gets the remainder.
      amount: Math.floor(amount / to.length) + (index === 0 ? amount % to.length : 0),
      unseen: random.chance(this.#workload.unseen),
    }))
    const first = random.chance(this.#workload.split) ? random.integer(1, amount) : amount
    const debits = [first, amount - first]
      .filter((part) => part > 0)
      .map((part) => ({
        bank: from.name,
        account: random.pick(accounts),
        amount: -part,
        unseen: random.chance(this.#workload.unseen),
      }))
    // One debit comes before the credits and one after them: a branch that was reopened in between lacks the first.
    return {
      legs: [...debits.slice(0, 1), ...credits, ...debits.slice(1)],
      oneShot: random.chance(this.#workload.oneShots),
      ordered: random.chance(this.#workload.ordered),
      serializable: random.chance(this.#workload.serializable),
      wait: random.chance(this.#workload.applied) ? 'applied' : 'visible',
    }
  }
}
