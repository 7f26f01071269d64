import { setTimeout as pause } from 'node:timers/promises'
import { afterCommit, outside } from '@verdict/client'
import type { Database, Server } from './database.ts'
import { characteristicsSql, complete, type Library, type ManualTransaction, type Session } from './libraries.ts'
import {
  type Characteristics,
  type Kind,
  type Level,
  levelsIn,
  type Program,
  type Step,
  type Variant,
} from './programs.ts'
import type { Racer } from './race.ts'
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
  /** Resolves when the transaction has come this far. Only a program in a branch has it. */
  readonly reached?: (moment: Variant<'late'>) => Promise<void>
  /** Only a program in a race has it. */
  readonly racer?: Racer | undefined
}

/** The position of a running step. */
interface Scope {
  readonly session: Session
  readonly strand: number
  readonly parent?: Step
  /** The isolation level that the transaction or its session has asked for. */
  readonly level?: Level | undefined
}

/** Long enough for a parallel strand to send a few statements. */
const pauseMs = 2
/** Short, because some programs wait this long for their turn. */
export const lockTimeoutMs = 300

/** What a transaction with `throws` throws. */
class PlannedError extends Error {}

/** The error of an operation reaches its caller only as text. */
const messageOfBug =
  /\b(?:Type|Reference|Range|Invariant)Error\b|broken invariant|is not a function|Cannot read propert/i

/** Whether an error or one of its causes comes from a bug in JavaScript, which no refusal or failed statement does. */
export function isBug(error: unknown): boolean {
  return Boolean(error) && (messageOfBug.test(String(error)) || isBug(Object(error).cause))
}

/** Some libraries wrap the error of a query in one with their own message. */
function withCauses(error: unknown): string {
  const { cause } = Object(error)
  return cause === undefined ? String(error) : `${String(error)}\n${withCauses(cause)}`
}

/** Runs one program once, and records what its code observes. */
export class Interpreter {
  /** What each step has returned, by its id. A step that was not reached has no entry. */
  readonly results: Record<number, unknown> = {}
  /** The ids of the `notify` steps whose callbacks have run. */
  readonly notified: number[] = []
  /** The ids of the steps, in the order in which they completed. */
  readonly completed: number[] = []
  /** The errors of inner transactions and late queries. */
  readonly ignoredErrors: string[] = []
  readonly #program: Program
  readonly #environment: Environment
  readonly #isPostgres: boolean
  readonly #spawned: Promise<unknown>[] = []
  readonly #late: Promise<unknown>[] = []
  #running: Promise<void> | undefined
  #isSerial = false

  constructor(program: Program, environment: Environment) {
    this.#program = program
    this.#environment = environment
    this.#isPostgres = environment.server.name === 'postgres'
  }

  /**
   * Runs the program as application code in a branch. This is not an `async` function, because that would start a
   * returned query itself.
   */
  runInParallel(): PromiseLike<void> {
    if (this.#program.returnsQuery) return this.#lazyInsert()
    this.#running = this.#runStrands()
    return this.#running
  }

  /** Resolves when the code has ended, which may be after its transaction was aborted. */
  async ended(): Promise<void> {
    await this.#running?.catch(() => undefined)
    await Promise.all(this.#late)
  }

  /** Runs the units one after another, outside of Verdict. */
  async runSerially(units: readonly Unit[]): Promise<void> {
    this.#isSerial = true
    if (this.#program.returnsQuery) await this.#lazyInsert()
    for (const unit of units) await this.#runUnit(unit)
  }

  /**
   * A query that is as lazy as the library's, but has no result, because an operation could not return the driver's.
   */
  #lazyInsert(): PromiseLike<void> {
    const query = this.#environment.library.pool.query('insert into note values (0)')
    const start: PromiseLike<void>['then'] = (resolve, reject) => query.then(() => undefined).then(resolve, reject)
    return new Proxy({} as PromiseLike<void>, { get: (_, name) => (name === 'then' ? start : undefined) })
  }

  async #runStrands(): Promise<void> {
    const { racer } = this.#environment
    const strands = this.#program.strands.map(async (steps, strand) => {
      for (const step of steps) {
        if (racer && step === steps.at(-1)) await racer.start()
        await this.#runUnit({ step, strand })
      }
    })
    const ends = [...(await Promise.allSettled(strands)), ...(await Promise.allSettled(this.#spawned))]
    await racer?.finish()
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
    for (const step of parent.steps)
      await this.#run(step, { ...scope, session, parent, level: parent.level ?? scope.level })
    if (parent.throws) throw new PlannedError('The program rolls this transaction back.')
  }

  /** Catches the error of a transaction or savepoint, as application code does that treats it as optional. */
  async #attempt(step: Step, scope: Scope, transaction: Session['transaction']): Promise<string> {
    const notifiedBefore = this.notified.length
    try {
      await transaction(async (session) => {
        const setsMode = step.readOnly && this.#isPostgres && this.#environment.library.lacksReadOnly
        if (setsMode) await session.query('set transaction read only')
        await this.#runInner(step, scope, session)
      }, step)
      return 'committed'
    } catch (error) {
      // The loser of a race must report the conflict, so that its transaction aborts.
      if (isBug(error) || (this.#environment.racer && !(error instanceof PlannedError))) throw error
      if (this.#isSerial) this.notified.length = notifiedBefore
      this.ignoredErrors.push(withCauses(error))
      return error instanceof PlannedError ? 'thrown' : 'failed'
    }
  }

  #begin(asked?: Characteristics): Promise<ManualTransaction> {
    return supported(this.#environment.library.begin)(asked)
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

  async #send({ session }: Scope, text: string, value?: string): Promise<void> {
    await session.query(text, value)
  }

  async #readTenant(scope: Scope): Promise<unknown> {
    if (!this.#program.hasHooks) return undefined
    return this.#select(scope, `select ${this.#isPostgres ? "current_setting('app.tenant', true)" : '@tenant'} as v`)
  }

  #readSettings(scope: Scope): Promise<unknown> {
    const settings = this.#isPostgres
      ? "concat(current_user, ' ', current_setting('app.step', true))"
      : "concat('', @step)"
    return this.#select(scope, `select ${settings} as v`)
  }

  async #withDefaults(step: Step, scope: Scope): Promise<void> {
    const set = `set session ${this.#isPostgres ? 'characteristics as ' : ''}transaction`
    await this.#send(scope, `${set} ${characteristicsSql(step)}`)
    try {
      await this.#runInner(step, scope)
    } finally {
      if (step.level) await this.#send(scope, `${set} isolation level ${this.#program.setup.poolLevel}`)
      if (step.readOnly) await this.#send(scope, `${set} read write`)
    }
  }

  async #findLevel({ id }: Step, scope: Scope): Promise<unknown> {
    if (this.#isPostgres) {
      const level = await this.#select(scope, "select current_setting('transaction_isolation') as v")
      // A pool has no counterpart of the level that an operation sets for its branch.
      return this.#program.branchLevel && !scope.level ? undefined : level
    }
    // MySQL does not show the level of a transaction, so the step tests whether a read repeats. At SERIALIZABLE the
    // writer would wait for the reader.
    if (levelsIn(this.#program).includes('serializable')) return undefined
    const count = (): Promise<unknown> => this.#select(scope, `select count(*) as v from deposit where strand = ${-id}`)
    const before = await count()
    await outside(() => this.#environment.database.execute(`insert into deposit values (${-id})`))
    return before === (await count()) ? 'repeatable read' : 'read committed'
  }

  async #readInBatches({ cell, variant }: Step, { session }: Scope): Promise<unknown> {
    const text = `select v + n as v from cell, generate_series(1, 3) as n where id = ${cell} order by n`
    const rows: Record<string, unknown>[] = []
    if (variant === 'library') for await (const batch of supported(session.cursor)(text)) rows.push(...batch)
    else {
      await session.query(`declare batches cursor for ${text}`)
      for (const count of ['2', 'all'])
        rows.push(...this.#environment.library.rowsOf(await session.query(`fetch ${count} from batches`)))
      await session.query('close batches')
    }
    return rows.map((row) => row['v'])
  }

  async #withdraw({ variant }: Step, scope: Scope): Promise<void> {
    const racer = supported(this.#environment.racer)
    if (variant === 'procedure') return this.#send(scope, `call withdraw(${racer.row})`)
    const change = (cents: number): string => `update ledger set cents = cents + ${cents} where id = ${racer.row}`
    if (variant === 'debitFirst') await this.#send(scope, change(-80))
    const balance = Number(await this.#select(scope, 'select sum(cents) as v from ledger'))
    await racer.checked()
    if (variant === 'debitFirst') return balance < 0 ? this.#send(scope, change(80)) : undefined
    if (balance < 80) return
    if (variant === 'function') return this.#send(scope, `select debit(${racer.row})`)
    return this.#send(
      scope,
      variant === 'cte' ? `with debited as (${change(-80)} returning id) select * from debited` : change(-80),
    )
  }

  readonly #actions: Readonly<Record<Kind, (step: Step, scope: Scope) => unknown>> = {
    transaction: (step, scope) => this.#attempt(step, scope, scope.session.transaction),
    savepoint: (step, scope) => this.#attempt(step, scope, scope.session.transaction),
    own: (step, scope) => this.#attempt(step, scope, scope.session.transaction),
    manual: (step, scope) => this.#attempt(step, scope, async (work) => complete(await this.#begin(step), work)),
    client: async (step, scope) => {
      await supported(this.#environment.library.withClient)((client) => this.#runInner(step, scope, client))
    },
    destroyed: async (step, scope) => {
      await supported(this.#environment.library.withDisposableClient)((client) => this.#runInner(step, scope, client))
    },
    alternate: (step, scope) => this.#alternate(step, scope),
    pool: (step, scope) => this.#runInner(step, scope, this.#environment.library.pool),
    spawn: (step, scope) => {
      if (this.#isSerial) return // the check runs the statement as a separate unit
      const running = this.#runInner(step, scope, this.#environment.library.pool)
      running.catch(() => undefined) // it is reported when the strands have ended
      this.#spawned.push(running)
    },
    late: (step, scope) => {
      const { reached, library } = this.#environment
      const write = (): Promise<void> => this.#runInner(step, scope, library.pool)
      if (reached === undefined) return write()
      const writing = reached(step.variant as Variant<'late'>).then(write)
      return void this.#late.push(writing.catch((error) => this.ignoredErrors.push(withCauses(error))))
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
    setLocal: async (step, scope) => {
      const statements: Record<Variant<'setLocal'>, [text: string, value?: string]> = {
        statement: [`set local app.step = '${step.id}'`],
        parameter: [`select set_config($1, '${step.id}', true)`, 'app.step'],
        function: [`select set_local_step('${step.id}')`],
        computed: [`select set_config('app.' || 'step', '${step.id}', true)`],
        role: ['set local role clerk'],
        roleParameter: ["select set_config($1, 'clerk', true)", 'role'],
      }
      await this.#send(scope, ...statements[step.variant as Variant<'setLocal'>])
      await this.#runInner(step, scope)
      return this.#readSettings(scope)
    },
    variable: async (step, scope) => {
      const [store, stored] = this.#isPostgres
        ? [`select set_config('app.variable', '${step.id}', false)`, "current_setting('app.variable')"]
        : [`select ${step.id} into @variable`, '@variable']
      await this.#send(scope, store)
      await this.#runInner(step, scope)
      return this.#select(scope, `select ${stored} as v`)
    },
    defaults: (step, scope) => this.#withDefaults(step, scope),
    advisory: async (step, scope) => {
      const isHidden = step.variant === 'function'
      // Prisma cannot read a column of the type void.
      await this.#send(scope, `select ${isHidden ? 'take_lock()' : 'pg_advisory_lock(1)::text'}`)
      const unlock = (): Promise<unknown> =>
        this.#select(scope, `select ${isHidden ? 'release_lock()' : 'pg_advisory_unlock(1)'} as v`)
      await this.#runInner(step, scope).catch(async (error: unknown) => {
        await unlock()
        throw error
      })
      return unlock()
    },
    caught: (step, scope) =>
      this.#runInner(step, scope).catch((error: unknown) => (isBug(error) ? Promise.reject(error) : 'failed')),

    add: ({ id, cell }, scope) => this.#send(scope, `update cell set v = v + ${id} where id = ${cell}`),
    read: ({ cell }, scope) => this.#select(scope, `select v from cell where id = ${cell}`),
    peek: ({ cell }, scope) => this.#send(scope, `select v from cell where id = ${cell}`),
    cursor: (step, scope) => this.#readInBatches(step, scope),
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
    set: ({ id, variant }, scope) => {
      const [plain, hidden] = this.#isPostgres
        ? [`set app.step = '${id}'`, `select set_step('${id}')`]
        : [`set @step = ${id}`, `select set_step(${id})`]
      return this.#send(scope, variant === 'function' ? hidden : plain)
    },
    settings: (_, scope) => this.#readSettings(scope),
    lookup: (_, scope) => this.#select(scope, 'select current_step() as v'),
    level: (step, scope) => this.#findLevel(step, scope),
    // Each strand has its own deposits, so the result on a pool does not depend on the order of the strands.
    balance: async (_, scope) => {
      const count = Number(
        await this.#select(scope, `select count(*) as v from deposit where strand = ${scope.strand}`),
      )
      // Above READ COMMITTED a branch keeps one view of the data. On MySQL a read under a lock must still be current,
      // because it is on a pool.
      const hasOneView = levelsIn(this.#program).some((level) => level !== 'read committed')
      return !hasOneView || (!this.#isPostgres && scope.parent?.kind === 'lock') ? count : undefined
    },

    survey: (_, scope) => this.#send(scope, 'select count(*) from ledger'),
    guard: ({ variant }, scope) => {
      const onConflict = this.#isPostgres ? 'on conflict (id) do update' : 'on duplicate key update'
      const statements: Record<Variant<'guard'>, string> = {
        forUpdate: 'select v from cell where id = 0 for update',
        update: 'update cell set v = v + 1 where id = 0',
        upsert: `insert into cell values (0, 1) ${onConflict} ${this.#isPostgres ? 'set ' : ''}v = cell.v + 1`,
        function: 'select lock_cell()',
        advisory: 'select pg_advisory_xact_lock(1)::text',
      }
      return this.#send(scope, statements[variant as Variant<'guard'>])
    },
    withdraw: (step, scope) => this.#withdraw(step, scope),

    deposit: async (_, { strand }) => {
      await outside(() => this.#environment.database.execute(`insert into deposit values (${strand})`))
    },
    pause: () => (this.#isSerial ? undefined : pause(pauseMs)),
    stall: () => (this.#isSerial ? undefined : pause(lockTimeoutMs + pauseMs)),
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
