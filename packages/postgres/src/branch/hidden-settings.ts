import { attempt } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'
import type { Catalogue } from './catalogue.ts'
import { findChanged, type LocalSettings, type SettingValues } from './local-settings.ts'
import { anySetting } from './setting-changes.ts'

const selectValues =
  'select jsonb_object_agg(name, current_setting(name, true)) as values from unnest($1::text[]) as name'

/** The values with which a scope has begun. */
interface Baseline {
  values: Promise<SettingValues>
  /** The settings that code has changed for the session since then, and that must keep their new values. */
  readonly kept: Set<string>
}

/**
 * Finds the local settings that no statement names, because a trigger, a view or a default makes them. It saves the
 * values of all settings that code in the database makes locally, and `LocalSettings` restores them.
 */
export class HiddenSettings {
  readonly #connection: Connection
  readonly #catalogue: Catalogue
  readonly #localSettings: LocalSettings
  /** In the order in which the scopes have begun. */
  readonly #baselines = new Map<object, Baseline>()

  constructor(connection: Connection, catalogue: Catalogue, localSettings: LocalSettings) {
    this.#connection = connection
    this.#catalogue = catalogue
    this.#localSettings = localSettings
  }

  /** A scope is about to send a statement that uses tables or functions. The first one follows a query. */
  saveBefore(scope: object): void {
    const values = this.#baselines.has(scope) ? undefined : this.#read()
    if (values === undefined) return
    const baseline: Baseline = { values, kept: new Set() }
    this.#baselines.set(scope, baseline)
    this.#localSettings.addHidden(scope, async () => {
      const saved = await valuesOf(baseline)
      return [{ local: Object.keys(saved), lasting: [], isComplete: true, isLocal: true }, saved]
    })
  }

  /** Notes the settings that code changes for the session. */
  noteLasting(names: readonly string[]): void {
    for (const { kept } of this.#baselines.values()) for (const name of names) kept.add(name)
  }

  /** Whether such a setting has another value than at the beginning of the scope. */
  async hasChanged(scope: object): Promise<boolean> {
    const baseline = this.#baselines.get(scope)
    const saved = baseline ? await valuesOf(baseline) : {}
    return Object.keys(saved).length > 0 && Boolean((await findChanged(this.#connection, saved))?.length)
  }

  /** A scope that began beside the one that ends may have saved its local settings, and must not bring them back. */
  end(scope: object): void {
    const ended = this.#baselines.get(scope)
    if (ended === undefined) return
    const open = [...this.#baselines.values()]
    for (const later of open.slice(open.indexOf(ended) + 1))
      later.values = Promise.all([later.values, valuesOf(ended)]).then(([own, earlier]) => ({ ...own, ...earlier }))
    this.#baselines.delete(scope)
  }

  /** Undefined if the database has no such settings. */
  #read(): Promise<SettingValues> | undefined {
    if (this.#catalogue.needsSearch) return this.#catalogue.search(this.#connection)
    const names = this.#catalogue.last?.settings ?? []
    if (names.length === 0) return undefined
    const statement = { name: 'verdict_values', text: selectValues, values: [names] }
    return attempt(this.#connection.query<{ values: SettingValues }>(statement)).then((found) =>
      found instanceof Error ? {} : (found.rows[0]?.values ?? {}),
    )
  }
}

async function valuesOf({ values, kept }: Baseline): Promise<SettingValues> {
  const entries = Object.entries(await values)
  return Object.fromEntries(entries.filter(([name]) => !kept.has(name) && !kept.has(anySetting)))
}
