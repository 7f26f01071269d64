import { setTimeout as pause } from 'node:timers/promises'
import { afterCommit, outside } from '@verdict/client'
import type { Database, Server } from './database.ts'
import { complete, type Library, type ManualTransaction, type Session } from './libraries.ts'
import type { Kind, Program, Step } from './programs.ts'
import { tenant } from './tenant-hooks.ts'

/** A step of a strand, or a spawned statement, with the number of its strand. */
export interface Unit {
  readonly step: Step
  readonly strand: number
}

/** What a program runs on. */
export interface Environment {
  readonly server: Server
  readonly database: Database
  readonly library: Library
  /** Calls the other service. */
  readonly call: (id: number) => Promise<unknown>
}

/** The position of a running step. */
interface Scope {
  readonly session: Session
  readonly strand: number
  readonly parent?: Step
}

/** Long enough for a parallel strand to send a few statements. */
const pauseMs = 2

/** What a transaction with `throws` throws. */
class PlannedError extends Error {}

/** Runs one program once, and records what its code observes. */
export class Interpreter {
  /** What each step has returned, by its id. A step that was not reached has no entry. */
  readonly results: Record<number, unknown> = {}
  /** The ids of the `notify` steps whose callbacks have run. */
  readonly notified: number[] = []
  /** The ids of the steps, in the order in which they completed. */
  readonly completed: number[] = []
  readonly #program: Program
  readonly #environment: Environment
  readonly #isPostgres: boolean
  readonly #spawned: Promise<unknown>[] = []
  #running: Promise<void> | undefined
  #isSerial = false

  constructor(program: Program, environment: Environment) {
    this.#program = program
    this.#environment = environment
    this.#isPostgres = environment.server.name === 'postgres'
  }

  /** Runs the program as application code in a branch. This is not an `async` function, because that would start a returned query itself. */
  runInParallel(): PromiseLike<void> {
    if (this.#program.returnsQuery) return this.#lazyInsert()
    this.#running = this.#runStrands()
    return this.#running
  }

  /** Resolves when the code has ended, which may be after its transaction was aborted. */
  async ended(): Promise<void> {
    await this.#running?.catch(() => undefined)
  }

  /** Runs the units one after another, outside of Verdict. */
  async runSerially(units: readonly Unit[]): Promise<void> {
    this.#isSerial = true
    if (this.#program.returnsQuery) await this.#lazyInsert()
    for (const unit of units) await this.#runUnit(unit)
  }

  /** A query that is as lazy as the library's, but has no result, because an operation could not return the driver's. */
  #lazyInsert(): PromiseLike<void> {
    const query = this.#environment.library.pool.query('insert into note values (0)')
    const start: PromiseLike<void>['then'] = (resolve, reject) => query.then(() => undefined).then(resolve, reject)
    return new Proxy({} as PromiseLike<void>, { get: (_, name) => (name === 'then' ? start : undefined) })
  }

  async #runStrands(): Promise<void> {
    const strands = this.#program.strands.map(async (steps, strand) => {
      for (const step of steps) await this.#runUnit({ step, strand })
    })
    const ends = [...(await Promise.allSettled(strands)), ...(await Promise.allSettled(this.#spawned))]
    for (const end of ends) if (end.status === 'rejected') throw end.reason
  }

  #runUnit({ step, strand }: Unit): Promise<void> {
    return tenant.run(`tenant${strand}`, () => this.#run(step, { session: this.#environment.library.pool, strand }))
  }

  async #run(step: Step, scope: Scope): Promise<void> {
    this.results[step.id] = (await this.#actions[step.kind](step, scope)) ?? null
    this.completed.push(step.id)
  }

  async #runInner(parent: Step, scope: Scope, session: Session = scope.session): Promise<void> {
    for (const step of parent.steps) await this.#run(step, { ...scope, session, parent })
    if (parent.throws) throw new PlannedError('The program rolls this transaction back.')
  }

  /** Catches the error of a transaction or savepoint, as application code does that treats it as optional. */
  async #attempt(step: Step, scope: Scope, transaction: Session['transaction']): Promise<string> {
    const notifiedBefore = this.notified.length
    try {
      await transaction((session) => this.#runInner(step, scope, session))
      return 'committed'
    } catch (error) {
      if (this.#isSerial) this.notified.length = notifiedBefore
      return error instanceof PlannedError ? 'thrown' : 'failed'
    }
  }

  #begin(): Promise<ManualTransaction> {
    return supported(this.#environment.library.begin)()
  }

  async #alternate({ steps: transactions }: Step, scope: Scope): Promise<void> {
    const open = new Map<Step, ManualTransaction>()
    try {
      for (const step of transactions) open.set(step, await this.#begin())
      for (let at = 0; transactions.some(({ steps }) => at < steps.length); at += 1) {
        for (const [{ steps }, { session }] of open) {
          const step = steps[at]
          if (step) await this.#run(step, { ...scope, session })
        }
      }
      for (const [step, transaction] of open) {
        open.delete(step)
        await (step.throws ? transaction.rollback() : transaction.commit())
      }
    } finally {
      await Promise.allSettled([...open.values()].map((transaction) => transaction.rollback()))
    }
  }

  async #select({ session }: Scope, text: string): Promise<unknown> {
    return this.#environment.library.rowsOf(await session.query(text))[0]?.['v']
  }

  async #send({ session }: Scope, text: string): Promise<void> {
    await session.query(text)
  }

  async #readTenant(scope: Scope): Promise<unknown> {
    if (!this.#program.hasHooks) return undefined
    return this.#select(scope, `select ${this.#isPostgres ? "current_setting('app.tenant', true)" : '@tenant'} as v`)
  }

  readonly #actions: Readonly<Record<Kind, (step: Step, scope: Scope) => unknown>> = {
    transaction: (step, scope) => this.#attempt(step, scope, scope.session.transaction),
    savepoint: (step, scope) => this.#attempt(step, scope, scope.session.transaction),
    own: (step, scope) => this.#attempt(step, scope, scope.session.transaction),
    manual: (step, scope) => this.#attempt(step, scope, async (work) => complete(await this.#begin(), work)),
    client: async (step, scope) => {
      await supported(this.#environment.library.withClient)((client) => this.#runInner(step, scope, client))
    },
    alternate: (step, scope) => this.#alternate(step, scope),
    pool: (step, scope) => this.#runInner(step, scope, this.#environment.library.pool),
    spawn: (step, scope) => {
      if (this.#isSerial) return // the check runs the statement as a separate unit
      const running = this.#runInner(step, scope, this.#environment.library.pool)
      running.catch(() => undefined) // it is reported when the strands have ended
      this.#spawned.push(running)
    },

    lock: async (step, scope) => {
      const value = Number(await this.#select(scope, `select v from cell where id = ${step.cell} for update`))
      await this.#runInner(step, scope)
      await this.#send(scope, `update cell set v = ${2 * value + step.id} where id = ${step.cell}`)
      return value
    },
    invoice: async (step, scope) => {
      await this.#send(scope, `insert into invoice (step) values (${step.id})`)
      await this.#runInner(step, scope)
      await this.#send(
        scope,
        `insert into line values (${this.#isPostgres ? 'lastval()' : 'last_insert_id()'}, ${step.id})`,
      )
    },
    // No step reads the setting after its transaction, because it is documented to last until the branch ends.
    setLocal: async (step, scope) => {
      await this.#send(scope, `set local app.step = '${step.id}'`)
      await this.#runInner(step, scope)
      return this.#select(scope, "select current_setting('app.step') as v")
    },
    variable: async (step, scope) => {
      const [store, stored] = this.#isPostgres
        ? [`select set_config('app.variable', '${step.id}', false)`, "current_setting('app.variable')"]
        : [`select ${step.id} into @variable`, '@variable']
      await this.#send(scope, store)
      await this.#runInner(step, scope)
      return this.#select(scope, `select ${stored} as v`)
    },

    add: ({ id, cell }, scope) => this.#send(scope, `update cell set v = v + ${id} where id = ${cell}`),
    read: ({ cell }, scope) => this.#select(scope, `select v from cell where id = ${cell}`),
    peek: ({ cell }, scope) => this.#send(scope, `select v from cell where id = ${cell}`),
    note: ({ id }, scope) => this.#send(scope, `insert into note values (${id})`),
    receipt: ({ id }, scope) => this.#send(scope, `insert into invoice (step) values (${id})`),
    duplicate: (_, scope) => this.#send(scope, 'insert into cell values (2, 0)'),
    book: async ({ id }, { session }) => {
      await (session.selectByName?.('book', id) ?? session.query(`select book(${id})`))
    },
    procedure: ({ id }, scope) => this.#send(scope, `call record(${id})`),
    declined: ({ id }, scope) => this.#send(scope, `call decline(${id})`),
    tenant: (_, scope) => this.#readTenant(scope),
    stranger: (_, scope) => tenant.run('stranger', () => this.#readTenant(scope)),
    // Each strand has its own deposits, so the result on a pool does not depend on the order of the strands.
    balance: async (_, scope) => {
      const count = Number(
        await this.#select(scope, `select count(*) as v from deposit where strand = ${scope.strand}`),
      )
      // On MySQL the snapshot is documented to last until the branch ends. Only a read under a lock must be current.
      return this.#isPostgres || scope.parent?.kind === 'lock' ? count : undefined
    },

    deposit: async (_, { strand }) => {
      await outside(() => this.#environment.database.execute(`insert into deposit values (${strand})`))
    },
    pause: () => (this.#isSerial ? undefined : pause(pauseMs)),
    notify: ({ id }) => {
      if (this.#isSerial) this.notified.push(id)
      else afterCommit(() => this.notified.push(id))
    },
    call: async ({ id }) => {
      await this.#environment.call(id)
    },
    audit: async ({ id }, { session }) => {
      await outside(() => session.query(`insert into audit values (${id})`))
    },
    callback: (step, scope) =>
      new Promise((resolve) => this.#environment.server.queryElsewhere(() => resolve(this.#actions.note(step, scope)))),
  }
}

function supported<Feature>(feature: Feature | undefined): Feature {
  if (feature === undefined) throw new Error('The program has a step that this library does not support.')
  return feature
}
