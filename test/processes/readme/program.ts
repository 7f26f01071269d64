import { join } from 'node:path'
import { natsVariables } from '@verdict/runtime'
import { freePort } from '../../../infra/servers/port.ts'
import { type Environment, Process, startOptions } from '../../../infra/servers/process.ts'

/** The root of the repository. */
export const root: string = join(import.meta.dirname, '..', '..', '..')

/** A program that runs until it is stopped. */
export interface Program extends AsyncDisposable {
  /** The line with which it reported that it is ready. */
  readonly line: string
}

/** Starts a program, as its users do, and resolves once it prints a line that matches. */
export async function startProgram(
  args: readonly string[],
  ready: RegExp,
  env: Environment,
  cwd = root,
): Promise<Program> {
  const command = [process.execPath, ...startOptions, ...args]
  const started = new Process({ command, cwd, environment: { ...process.env, ...env }, showsErrors: true }).spawn()
  const [line = ''] = ready.exec(await started.line(ready)) ?? []
  return { line, [Symbol.asyncDispose]: async () => void (await started.stop()) }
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
