import type { Declarations } from './declarations.ts'

/** Where a part stands, and what it is made from. */
export interface Context {
  readonly page: string
  /** The page as it is before its parts are written again. */
  readonly text: string
  readonly declarations: Declarations
  /** The section that has the members of a type, as `docs/reference/options.md#serve`. */
  readonly sections: ReadonlyMap<string, string>
  /** What commands print, by their paths: `txn/show`. */
  readonly outputs: ReadonlyMap<string, string>
}
