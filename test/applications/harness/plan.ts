// What the processes of one test file pass to each other.

import { join } from 'node:path'
import type { Run } from './comparison.ts'
import type { DatabaseKind } from './databases.ts'
import type { Scenario } from './scenario.ts'

export interface Variant {
  readonly database: DatabaseKind
  /** Whether the application begins the transactions, or is called in them. */
  readonly role: 'caller' | 'called'
}

export interface Plan extends Variant {
  /** The folder with `application.ts` and `scenario.ts`. */
  readonly folder: string
  /** The folder for logs and results. */
  readonly output: string
}

/** The task of a process that loads the application or plays its scenario. */
export interface Task extends Plan {
  readonly job: 'migrate' | 'serve' | 'play'
  readonly run: Run
  readonly databaseUrl: string
  readonly ledger: { readonly url: string; readonly databaseUrl: string }
  /** The application, if another process serves it. */
  readonly called?: CalledApplication | undefined
}

export interface CalledApplication {
  readonly url: string
  readonly api: unknown
  /** Responds with the result of its `Meter`. */
  readonly meterUrl: string
}

export async function loadScenario({ folder }: Plan): Promise<Scenario> {
  const module: { readonly default: Scenario } = await import(join(folder, 'scenario.ts'))
  return module.default
}

export function resultsFile({ output }: Plan, run: Run): string {
  return join(output, `${run}.json`)
}
