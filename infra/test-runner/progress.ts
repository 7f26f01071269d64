import type { Reporter, TestSpecification } from 'vitest/node'

const intervalMs = 30_000

/** Shows that a long run is alive, because tests that pass print nothing. */
export default class Progress implements Reporter {
  #finished = 0
  #timer: NodeJS.Timeout | undefined

  onTestRunStart(files: readonly TestSpecification[]): void {
    this.#finished = 0
    this.#timer = setInterval(() => console.log(`${this.#finished} of ${files.length} files have run`), intervalMs)
  }

  onTestModuleEnd(): void {
    this.#finished += 1
  }

  onTestRunEnd(): void {
    clearInterval(this.#timer)
  }
}
