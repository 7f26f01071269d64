import type { Declarations } from './declarations.ts'

/** Where a part stands, and what it is made from. */
export interface Context {
  readonly page: string
  /** The page as it is before its parts are written again. */
  readonly text: string
  readonly declarations: Declarations
  /** The section that describes a function, a type or an error class, as `docs/reference/options.md#refuse`. */
  readonly sections: ReadonlyMap<string, string>
  /** The anchors that earlier parts of the page have given to error codes. */
  readonly anchors: Set<string>
}
