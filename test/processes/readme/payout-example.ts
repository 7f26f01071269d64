import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { root } from './program.ts'

/** Runs examples/payout with this number of kills, and returns its output. Rejects if its audit fails. */
export async function runPayoutExample(kills: number): Promise<string> {
  const options = { cwd: root, env: { ...process.env, KILLS: `${kills}` } }
  const { stdout } = await promisify(execFile)(process.execPath, ['infra/examples/main.ts', 'payout'], options)
  return stdout
}
