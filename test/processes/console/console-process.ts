import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { cleanEnvironment, ended, Guard, lineOf, startOptions } from '../../../infra/servers/process.ts'

/** The command line tool. */
export const verdictProgram: string = join(import.meta.dirname, '../../../packages/cli/src/main.ts')

/** Starts `verdict console` as a process that ends with `stack`, and returns its link. */
export async function startConsole(
  stack: AsyncDisposableStack,
  environment: Readonly<Record<string, string>>,
): Promise<string> {
  const guard = new Guard('KILL')
  const child = spawn(process.execPath, [...startOptions, verdictProgram, 'console', '--json'], {
    env: cleanEnvironment(environment),
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  guard.watch(child)
  stack.defer(async () => {
    child.kill('SIGTERM')
    await ended(child)
    guard.release()
  })
  const [line] = await lineOf(child.stdout, /^\{.*\}$/, 'verdict console')
  return (JSON.parse(line) as { readonly link: string }).link
}
