import { scheduler } from 'node:timers/promises'
import { Logger } from '@nestjs/common'
import type { ModulesContainer } from '@nestjs/core'
import type { ServeOptions } from '@verdict/participant'
import { withServiceControl } from '@verdict/participant/internal'
import type { Dependency } from './options.ts'
import type { Servable } from './startup.ts'
import {
  checkContainer,
  type DataSource,
  findDataSource,
  preparedBranches,
  type StartingDataSource,
} from './typeorm-startup.ts'

/** The pause between two checks for prepared branches. A running instance resolves its own branches much faster. */
const checkIntervalMs = 1_000

/** How long the application may take to reach its participant before a warning explains what it may be waiting for. */
const slowStartMs = 5_000

/** That time is counted in steps, so that an event loop that is blocked, as by compiling, adds at most one step. */
const stepMs = 100

const remedy =
  'Run the migration in the option migrate of VerdictModule instead: docs/guides/nestjs.md#migrations. Do not roll prepared transactions back by hand, because their transactions may be committed.'

/** Creates the participant from the providers that exist so far. Returns undefined if the application has none. */
export type EarlyParticipant = (
  instanceOf: (dependency: Dependency) => unknown,
) => Promise<{ readonly participant: Servable; readonly serveOptions: ServeOptions } | undefined>

/**
 * Keeps a migration from blocking the start forever. Prepared branches of a crashed process hold their locks until an
 * instance of the participant resolves them, but `TypeOrmModule` runs migrations before Nest constructs the providers
 * that the participant needs.
 *
 * If such branches exist, this class serves a temporary instance on a second DataSource. That instance asks the
 * coordinators for the outcomes, as any instance does. It never accepts a call, because its `migrate` does not return.
 * For other kinds of slow start there is only a warning.
 */
export class StartupRecovery {
  readonly #logger = new Logger('Verdict')
  readonly #modules: ModulesContainer
  readonly #createParticipant: EarlyParticipant
  readonly #stopping = new AbortController()
  readonly #stopped = Promise.withResolvers<void>()
  readonly #warning = new AbortController()
  readonly #watching: Promise<void>
  /** Whether TypeORM is changing the schema of a database in which the latest check has found no prepared branch. */
  #isUnblocked = false

  constructor(modules: ModulesContainer, createParticipant: EarlyParticipant) {
    this.#modules = modules
    this.#createParticipant = createParticipant
    checkContainer(modules, StartupRecovery)
    void this.#warnOfSlowStart()
    this.#watching = this.#watch()
  }

  /** Resolves once the temporary instance has stopped, if there was one. */
  async stop(): Promise<void> {
    this.#warning.abort()
    this.#endWatching()
    await this.#watching
  }

  /** Runs a step without which the application cannot start. If it fails, there is no slow start to explain. */
  async stopIfFailing<Result>(step: Promise<Result>): Promise<Result> {
    try {
      return await step
    } catch (error) {
      await this.stop()
      throw error
    }
  }

  #endWatching(): void {
    this.#isUnblocked = false
    this.#stopping.abort()
    this.#stopped.resolve()
  }

  /** Returns false if the watching has ended meanwhile. */
  #pause(): Promise<boolean> {
    return wait(checkIntervalMs, this.#stopping.signal)
  }

  /** Never rejects. */
  async #watch(): Promise<void> {
    if (!(await this.#pause())) return
    const starting = findDataSource(this.#modules)
    if (starting === undefined) return
    void starting.initialization.then(() => this.#endWatching())
    await Promise.resolve() // the initialization may have ended already
    let copy: DataSource | undefined
    try {
      let earlier: readonly string[] = []
      while (!this.#stopping.signal.aborted) {
        // TypeOrmModule reports a database that is down, and retries.
        copy ??= await starting.openCopy()?.catch(() => undefined)
        const listed = copy && (await preparedBranches(copy).catch(() => undefined))
        this.#isUnblocked = listed?.length === 0 && !this.#stopping.signal.aborted
        const names = listed ?? []
        const lasting = names.filter((name) => earlier.includes(name))
        if (copy !== undefined && lasting.length > 0) return await this.#recover(starting, copy, lasting)
        earlier = names
        await this.#pause()
      }
    } catch (error) {
      this.#logger.error(
        `TypeORM has not finished changing the schema, and may be waiting for the locks of prepared branches. Verdict could not start the participant early to resolve them (${String(error)}). ${remedy}`,
      )
    } finally {
      await copy?.destroy().catch(() => undefined)
    }
  }

  async #recover({ token }: StartingDataSource, copy: DataSource, names: readonly string[]): Promise<void> {
    const early = await this.#createParticipant((dependency) =>
      dependency === token ? copy : this.#instanceSoFar(dependency),
    )
    if (early === undefined || this.#stopping.signal.aborted) return
    const { participant, serveOptions } = early
    const count = names.filter((name) => name.startsWith(`verdict_${participant.name}_`)).length
    if (count === 0) return
    this.#warning.abort()
    this.#logger.warn(
      `TypeORM has not finished changing the schema, and may be waiting for the locks of prepared branches of ${participant.name} (${count} found). Verdict is asking the coordinators for their outcomes. If the application does not start, run "verdict status" to check that the coordinator group has a leader.`,
    )
    const stopReason = new Error('The recovery at startup has finished.')
    const migrate = (): Promise<never> => this.#stopped.promise.then(() => Promise.reject(stopReason))
    const options = withServiceControl({ ...serveOptions, migrate }, { migratesAtOnce: true })
    await participant.serve(options).catch((error: unknown) => {
      if (error !== stopReason) throw error
    })
  }

  /**
   * Returns a provider, or the empty object that Nest keeps for a provider that it has not constructed yet.
   * `ModuleRef.get` is not used, because it would cache the scope of a provider whose dependencies are not all known
   * yet.
   */
  #instanceSoFar(dependency: Dependency): unknown {
    const token = typeof dependency === 'object' ? dependency.token : dependency
    const module = [...this.#modules.values()].findLast(({ providers }) => providers.has(token))
    return module?.providers.get(token)?.instance
  }

  async #warnOfSlowStart(): Promise<void> {
    for (let waitedMs = 0; waitedMs < slowStartMs; waitedMs += this.#isUnblocked ? 0 : stepMs)
      if (!(await wait(stepMs, this.#warning.signal))) return
    this.#logger.warn(
      `The application has been starting for more than ${slowStartMs / 1000} s, and Verdict has not started its participant yet. If a migration is running, it may be waiting for the locks of prepared branches that a crashed process left, and only the participant can release those. ${remedy}`,
    )
  }
}

/** Waits without keeping the process alive. Returns false if the signal has ended the wait. */
function wait(ms: number, signal: AbortSignal): Promise<boolean> {
  const options = { ref: false, signal }
  return scheduler.wait(ms, options).then(
    () => true,
    () => false,
  )
}
