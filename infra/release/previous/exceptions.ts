import type { Subject } from './subjects.ts'

/** Documented code of the previous release that fails on purpose. */
export interface Exception {
  readonly subject: Subject
  /** The test file or the page, in the commit of the previous release. */
  readonly file: string
  /** Parts of the titles of the failures. Each must match at least one. */
  readonly titles: readonly string[]
  /** A part of the table row with the upgrade step, in the changelog's section for this version. */
  readonly step: string
}

/** Add an exception only if users gain from the break. Empty the list when the previous release changes. */
export const exceptions: readonly Exception[] = []
