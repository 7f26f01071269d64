import type { SimulatedWorld } from '@verdict/runtime/simulated'
import { type ExitCode, exitCodes } from '../../packages/admin/src/process/exit-codes.ts'
import type { GroupClient } from '../../packages/admin/src/requests/group-client.ts'
import { runProgram } from '../../packages/cli/src/program.ts'

/** Result of a command line. */
interface CommandResult {
  readonly code: ExitCode
  readonly out: string
  readonly err: string
}

/** Runs a command of `verdict` on a simulated machine. */
export async function runCommand(
  groupClient: GroupClient,
  { clock, random }: SimulatedWorld,
  ...args: readonly string[]
): Promise<CommandResult> {
  const output = { out: '', err: '' }
  const write = (where: keyof typeof output) => (text: string) => {
    output[where] += text
  }
  const code = await runProgram(args, 'simulated', {
    terminal: { out: write('out'), err: write('err'), paint: (_, text) => text },
    wallMs: () => clock.wallMs(),
    random,
    withGroupClient: (_, use) => use(groupClient),
  })
  return { code, ...output }
}

/** The name of an exit code. */
export function exitCodeName(code: ExitCode): string | undefined {
  return Object.entries(exitCodes).find(([, value]) => value === code)?.[0]
}
