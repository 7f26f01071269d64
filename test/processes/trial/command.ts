import { type ChildProcess, execFile } from 'node:child_process'
import { join } from 'node:path'
import { expect } from 'vitest'
import type { TrialReport } from '../../../packages/cli/src/trial/report.ts'

const main = join(import.meta.dirname, '../../../packages/cli/src/main.ts')

/** The password of the tests' roles, which no output may contain. */
export const password = 'planted-s3cret'

/** Starts `verdict doctor --trial` as a process. */
export function startTrial(url: string, ...options: string[]): { child: ChildProcess; report(): Promise<TrialReport> } {
  const args = ['--conditions=@verdict/source', main, 'doctor', '--database', 'DB', '--trial', '--json', ...options]
  const output = Promise.withResolvers<readonly [string, string]>()
  const child = execFile(process.execPath, args, { env: { DB: url } }, (_, out, err) => output.resolve([out, err]))
  const report = async (): Promise<TrialReport> => {
    const [out, err] = await output.promise
    expect(out + err).not.toContain(password)
    expect(out, err).not.toBe('')
    const parsed = JSON.parse(out) as TrialReport
    expect(child.exitCode).toBe(parsed.result === 'passed' ? 0 : 1)
    return parsed
  }
  return { child, report }
}

/** Runs a trial that must end before its first rule, and returns the cause and the remedy. */
export async function refusal(url: string, ...options: string[]): Promise<string> {
  const report = await startTrial(url, ...options).report()
  expect(report).toMatchObject({ result: 'failed', passed: [], failed: [{}], leftovers: [] })
  return report.failed.map(({ cause, remedy }) => `${cause} ${remedy}`).join()
}
