import { BaseSequencer, type TestSpecification } from 'vitest/node'

/** Files that compute for 10 to 60 seconds each, and wait for nothing. */
const computing =
  /(?:simulation\/histories|protocol\/(?:interactive|overlapping)|search\/search|attacks\/(?:crashes|trouble)|test\/floods)(?:\.integration)?\.test\.ts$/
/** Parts whose tests mostly wait for servers or timeouts. */
const waiting = ['conformance']
/** One computing file is started for each so many files of those parts. */
const between = 4
/**
 * The parts that start first and last. The last one has short files that never wait, so that every processor is busy
 * until the end.
 */
const ranks: Readonly<Record<string, number>> = { unit: -1, simulation: 1 }
const rankOf = ({ project }: TestSpecification): number => ranks[project.name] ?? 0

/**
 * The order in which the files of CI are started. Vitest's own runs one part after the other. Here the longest of the
 * files that only compute run beside those that wait for servers, which would leave a third of the processors idle.
 */
export class OrderOfFiles extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = (await super.sort(files)).toSorted((a, b) => rankOf(a) - rankOf(b))
    const long = sorted.filter(({ moduleId }) => computing.test(moduleId))
    const others = sorted.filter((file) => !long.includes(file))
    const slots = others.filter(({ project }) => waiting.includes(project.name)).filter((_, nth) => nth % between === 0)
    const mixed = others.flatMap((file) => (slots.includes(file) ? [...long.splice(-1), file] : [file]))
    // A long file that started last would run alone.
    return [...mixed.filter((file) => rankOf(file) < 1), ...long, ...mixed.filter((file) => rankOf(file) === 1)]
  }
}
