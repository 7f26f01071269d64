import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { natsVariables } from '@verdict/runtime'
import { freePort } from '../../../infra/servers/port.ts'
import { ended, Guard, lineOf, startOptions } from '../../../infra/servers/process.ts'

/** The root of the repository. */
export const root: string = join(import.meta.dirname, '..', '..', '..')

type Environment = Readonly<Record<string, string>>

/** A program that runs until it is stopped. */
export interface Program extends AsyncDisposable {
  /** The line with which it reported that it is ready. */
  readonly line: string
}

/** Starts a program, as its users do, and resolves once it prints a line that matches. */
export async function startProgram(args: readonly string[], ready: RegExp, env: Environment, cwd = root) {
  const stdio = ['ignore', 'pipe', 'inherit'] as const
  const child = spawn(process.execPath, [...startOptions, ...args], {
    cwd,
    env: { ...process.env, ...env },
    stdio: [...stdio],
  })
  const guard = new Guard('KILL')
  guard.watch(child)
  const stop = async (): Promise<void> => {
    child.kill('SIGTERM')
    await ended(child)
    guard.release()
  }
  const [line] = await lineOf(child.stdout, ready, args.join(' '))
  const program: Program = { line, [Symbol.asyncDispose]: stop }
  return program
}

/** `verdict dev`, with its data in the folder, and the setting that services find it by. */
export async function startDev(folder: string): Promise<Program & { readonly setting: Environment }> {
  const options = [
    '--json',
    '--broker',
    'own',
    '--port',
    String(await freePort()),
    '--folder',
    join(folder, '.verdict'),
  ]
  const dev = await startProgram([join(root, 'packages/cli/src/main.ts'), 'dev', ...options], /^{.*}$/, {})
  const { url } = JSON.parse(dev.line) as { url: string }
  return { ...dev, setting: { [natsVariables.servers]: url } }
}
