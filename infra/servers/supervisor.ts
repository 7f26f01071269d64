import type { Process } from './process.ts'

/** Starts a process again when it ends, as systemd does. */
export class Supervisor {
  readonly #launch: () => Process
  readonly #pauseAfter: (ended: Process) => number | undefined
  #watched: Process | undefined
  #restart: NodeJS.Timeout | undefined

  /**
   * @param launch - Returns a new, running process.
   * @param pauseAfter - Returns the milliseconds until the next start, or undefined to leave the process down.
   */
  constructor(launch: () => Process, pauseAfter: (ended: Process) => number | undefined) {
    this.#launch = launch
    this.#pauseAfter = pauseAfter
  }

  /** Whether its process runs, or will be started again. */
  get isActive(): boolean {
    return this.#watched !== undefined
  }

  start(): Process {
    this.release()
    const started = this.#launch()
    this.#watched = started
    void started.exited.then(() => {
      if (this.#watched !== started) return
      const pauseMs = this.#pauseAfter(started)
      if (pauseMs === undefined) this.release()
      else this.#restart = setTimeout(() => this.start(), pauseMs)
    })
    return started
  }

  /** Ends the supervision, and leaves the process as it is. */
  release(): void {
    clearTimeout(this.#restart)
    this.#watched = undefined
  }
}
