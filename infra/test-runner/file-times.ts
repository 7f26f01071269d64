import type { Reporter, TestModule } from 'vitest/node'

/** How many of the longest files are named. */
const longest = 20

/**
 * Prints how many seconds the files of each part took, and which took longest: what a change of the tests has to look
 * at.
 */
export default class FileTimes implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const files = modules.map((module) => ({
      part: module.project.name,
      path: module.relativeModuleId,
      seconds: (module.diagnostic().collectDuration + module.diagnostic().duration) / 1_000,
    }))
    const parts = Map.groupBy(files, ({ part }) => part)
    const sums = [...parts].map(
      ([part, own]) => `${part} ${own.reduce((sum, { seconds }) => sum + seconds, 0).toFixed()}`,
    )
    console.log(`Seconds of files: ${sums.join(', ')}. The longest:`)
    for (const { seconds, path } of files.toSorted((a, b) => b.seconds - a.seconds).slice(0, longest))
      console.log(`${seconds.toFixed().padStart(6)} ${path}`)
  }
}
