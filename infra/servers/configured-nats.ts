import { type ChildProcess, spawn } from 'node:child_process'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { TestRunner } from 'vitest'
import { natsProgram, whyNoNatsServer } from './nats.ts'
import { ended, Guard, lineOf } from './process.ts'

/** A NATS server on 127.0.0.1 that runs with a configuration: users, permissions, certificates. */
export interface ConfiguredNats extends AsyncDisposable {
  readonly port: number
  readonly pid: number | undefined
  /** Reads another configuration, as the server does on SIGHUP; resolves once it is in effect. */
  reconfigure(configuration: string): Promise<void>
  /** Ends the server as `kill -9` does; returns when it is gone. */
  kill(): Promise<void>
}

/**
 * Starts a server on a port that the system picks. Only the real server reads a configuration. If it is not available,
 * the calling test is skipped with the reason, even if the call is in `beforeEach`.
 */
export async function startConfiguredNats(configuration: string): Promise<ConfiguredNats> {
  const missing = whyNoNatsServer()
  if (missing !== undefined) TestRunner.getCurrentTest()?.context.skip(missing)
  const folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-nats-'))
  const file = join(folder.path, 'nats.conf')
  writeFileSync(file, configuration)
  const guard = new Guard('KILL', folder.path)
  const child: ChildProcess = spawn(natsProgram(), ['-c', file, '-a', '127.0.0.1', '-p', '-1'], {
    stdio: ['ignore', 'ignore', 'pipe'],
  })
  guard.watch(child)
  const log = child.stderr
  if (log === null) throw new Error('Broken invariant: the log of nats-server is a pipe.')
  const [, port] = await lineOf(log, /Listening for client connections on 127\.0\.0\.1:(\d+)/, 'nats-server')
  const kill = async (): Promise<void> => {
    if (child.exitCode !== null || child.signalCode !== null) return
    child.kill('SIGKILL')
    await ended(child)
  }
  return {
    port: Number(port),
    pid: child.pid,
    kill,
    async reconfigure(next) {
      writeFileSync(file, next)
      const reloaded = lineOf(log, /Reloaded server configuration/, 'nats-server')
      child.kill('SIGHUP')
      await reloaded
    },
    async [Symbol.asyncDispose]() {
      await kill()
      guard.release()
      folder.remove()
    },
  }
}
