// Runs the programs of this example as child processes, as you would in separate terminals.
import { spawn } from 'node:child_process'
import { once } from 'node:events'

/** Starts a service, and resolves when its last line has run. The service receives SIGTERM when this process ends. */
export async function start(file: string, env: NodeJS.ProcessEnv) {
  const child = spawn(process.execPath, [...process.execArgv, import.meta.filename, file], {
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
  })
  // A service logs every request that a kill makes fail, so its output is normally shown only if the service itself
  // fails.
  const log: Buffer[] = []
  for (const stream of [child.stdout, child.stderr])
    stream?.on('data', (text) => (process.env['LOGS'] ? process.stderr.write(text) : log.push(text)))
  const finished = once(child, 'exit').then(([code]) => {
    if (code !== 0 && !child.killed) throw new Error(`${file} failed.\n${Buffer.concat(log).toString()}`)
  })
  await once(child, 'message')
  return {
    /** Sends a signal, and waits until the process has ended. */
    async kill(signal: NodeJS.Signals) {
      child.kill(signal)
      await finished
    },
  }
}

let port = Number(process.env['FIRST_PORT'] ?? 3100)

/** Returns the port for the next service. */
export function nextPort(): number {
  return port++
}

/** Returns the value of an environment variable that must be set. */
export function required(name: string): string {
  const value = process.env[name]
  if (!value) throw new Error(`Set ${name}, as README.md describes.`)
  return value
}

// In the child process:
if (process.argv[1] === import.meta.filename) {
  process.once('disconnect', () => process.kill(process.pid, 'SIGTERM'))
  process.channel?.unref()
  await import(`./${process.argv[2]}`)
  if (process.connected) process.send?.('started')
}
