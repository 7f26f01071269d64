import { type ChildProcess, fork } from 'node:child_process'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { ended, lineOf } from '../../../../infra/servers/process.ts'
import type { ServerName } from '../database.ts'
import { loadingOf, type Version } from './packed.ts'
import type { Reply, Request } from './worker.ts'

/** For a service that hangs while it starts or stops. The worker itself detects a program that hangs. */
const replyMs = 60_000

/** Checks programs on one version, one at a time. Each version needs a process, because Verdict changes the drivers. */
export class Runner implements AsyncDisposable {
  readonly version: Version
  readonly server: ServerName
  #child: ChildProcess | undefined

  constructor(version: Version, server: ServerName) {
    this.version = version
    this.server = server
  }

  async check(request: Request): Promise<Reply> {
    const child = this.#child?.connected ? this.#child : await this.#start()
    const { promise, resolve } = Promise.withResolvers<Reply>()
    const onExit = (): void => resolve({ finding: 'unexpected error', detail: 'The process has exited.' })
    const timer = setTimeout(() => resolve({ finding: 'hang' }), replyMs)
    child.once('message', resolve).once('exit', onExit).send(request)
    const reply = await promise
    clearTimeout(timer)
    child.off('exit', onExit)
    if (reply.traits === undefined) await this[Symbol.asyncDispose]()
    return reply
  }

  /** Kills the process. The guard of its database server then removes that server. */
  async [Symbol.asyncDispose](): Promise<void> {
    const child = this.#child
    this.#child = undefined
    if (child?.kill('SIGKILL')) await ended(child)
  }

  async #start(): Promise<ChildProcess> {
    const { execArgv, env } = await loadingOf(this.version)
    this.#child = fork(join(import.meta.dirname, 'worker.ts'), [this.server], {
      execArgv,
      env: { ...process.env, ...env },
      stdio: ['ignore', 'pipe', 'inherit', 'ipc'],
    })
    await lineOf(this.#child.stdout as Readable, /^ready$/, `the worker for ${this.version}`)
    return this.#child
  }
}
