/** The commit of the previous release. When you change it, empty the list below. */
export const previousCommit = 'd049d837'

/** Tests of the previous release that must fail now. */
export interface Difference {
  readonly file: string
  /** Parts of the titles. */
  readonly titles: readonly string[]
  readonly reason: string
}

/** Each reason names a wrong result that this release corrects. Any other failure breaks a user's program, so fix the code. */
export const differences: readonly Difference[] = []
