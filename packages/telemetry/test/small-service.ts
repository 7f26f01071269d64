import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { cleanEnvironment, startOptions } from '../../../infra/servers/process.ts'

/** The fields of a log line that the tests read. */
export interface Line {
  readonly level: number
  readonly msg: string
  readonly variable?: string
  readonly found?: string
  readonly expected?: string
  readonly count?: number
  readonly stopMs?: number
  readonly trace_id?: string
  readonly span_id?: string
  readonly trace_flags?: string
}

export interface Ended {
  readonly code: number | null
  readonly lines: readonly Line[]
  readonly err: string
}

/** Runs the small service with these variables, calls `meanwhile` once it serves, and stops it. */
export async function runSmallService(
  environment: Readonly<Record<string, string>>,
  meanwhile: () => Promise<void> = async () => {},
): Promise<Ended> {
  const program = fileURLToPath(import.meta.resolve('./service.ts'))
  // Node options of a test hide a package, which is not possible in the bundle that `startOptions` loads.
  const options = 'NODE_OPTIONS' in environment ? ['--conditions=@verdict/source'] : startOptions
  const child = spawn(process.execPath, [...options, program], {
    env: cleanEnvironment(environment),
    stdio: 'pipe',
  })
  const err = text(child.stderr)
  const exited = new Promise<number | null>((resolve) => child.once('close', resolve))
  const lines: Line[] = []
  for await (const line of createInterface({ input: child.stdout })) {
    // The console exporters also write to stdout, not in JSON.
    if (!line.startsWith('{"level"')) continue
    lines.push(JSON.parse(line) as Line)
    if (lines.at(-1)?.msg !== 'serving') continue
    await meanwhile()
    child.stdin.end()
  }
  return { code: await exited, lines, err: await err }
}
