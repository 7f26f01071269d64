// What the folder of an application provides, and what the harness gives it.

import type { Server } from 'node:http'
import type { PostgresOptions } from 'verdict/postgres'
import type { ComparisonRules } from './comparison.ts'

export type Work<T> = () => Promise<T>

/** What an application receives when it starts. Its working directory is a project in which it is installed. */
export interface Surroundings {
  readonly databaseUrl: string
  /** Runs work as the current run demands: as it is, or in a transaction that commits or is forced to abort. */
  readonly transact: <T>(work: Work<T>) => Promise<T>
}

export interface Started<Api> {
  /** The pool or ORM instance for `startService`. */
  readonly database: object
  /** What the steps use. A called service passes it to another process as JSON. */
  readonly api: Api
  /** The listening server of an application that can be the called service. */
  readonly http?: Server
}

/** How to install and start an application. */
export interface Application<Api> {
  /** Its packages with their exact versions. */
  readonly packages: Readonly<Record<string, string>>
  /** A package that npm can install only from a folder, as `name@version`. It is unpacked into `../package`. */
  readonly unpacked?: string
  readonly environment: Readonly<Record<string, string>>
  /** The contents of files that its project needs, by their paths. */
  readonly files?: Readonly<Record<string, string>>
  /** Whether it calls `transact` for each writing request. Otherwise the harness wraps each writing step. */
  readonly wrapsRequests?: boolean
  /** The options with which its pool is passed to `postgres`. */
  readonly postgresOptions?: Pick<PostgresOptions, 'statementSavepoints'>
  /** Creates its tables and first rows. The result is cached until `application.ts` changes. */
  migrate(surroundings: Surroundings): Promise<void>
  start(surroundings: Surroundings): Promise<Started<Api>>
}

export interface StepOptions {
  /** The error with which the step fails without Verdict. */
  readonly fails?: RegExp
  /** Further keys whose values are random in this step, such as the ids of rows that are created in parallel. */
  readonly randomKeys?: RegExp
  /** Waits for work that the application begins after a pause, which the harness cannot foresee. */
  readonly until?: () => Promise<boolean>
}

/** The steps of a scenario. Each needs its own name, and returns its response unless it `fails`. */
export interface Steps {
  /** Runs work that writes. The harness may run it several times. */
  readonly write: <T>(name: string, work: Work<T>, options?: StepOptions) => Promise<T>
  /** Runs work that only reads, without a transaction. */
  readonly read: <T>(name: string, work: Work<T>, options?: StepOptions) => Promise<T>
  /** Runs several writes at the same time, each in its own transaction. The harness also mixes their outcomes. */
  readonly writeTogether: (name: string, works: readonly Work<unknown>[], options?: StepOptions) => Promise<void>
}

/** The default export of `scenario.ts`. */
export interface Scenario<Api = unknown> extends ComparisonRules {
  readonly application: Application<Api>
  play(steps: Steps, api: Api): Promise<void>
}
