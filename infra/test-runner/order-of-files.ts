import { BaseSequencer, type TestSpecification } from 'vitest/node'

/** Files that compute for about a minute each, and wait for nothing. */
const computing = /(?:simulation\/histories|protocol\/(?:interactive|overlapping))\.test\.ts$/
/** So many other files are started between two of those: about as many as end while one of them runs. */
const between = 6

/**
 * The order in which the files of `npm test` are started. Vitest's own runs one part after the other. Here the longest of the files that only compute
 * run beside those that wait for servers, which would leave a third of the processors idle.
 */
export class OrderOfFiles extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files)
    const long = sorted.filter(({ moduleId }) => computing.test(moduleId))
    const others = sorted.filter((file) => !long.includes(file))
    const mixed = others.flatMap((file, nth) => (nth % between === 0 ? [...long.splice(-1), file] : [file]))
    return [...mixed, ...long]
  }
}
