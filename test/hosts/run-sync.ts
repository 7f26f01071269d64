import { execFileSync } from 'node:child_process'
import type { Command } from '../../infra/servers/process.ts'

/**
 * Runs a command that takes milliseconds, and returns its output. It throws, with the command's message, if the command
 * fails.
 */
export function runSync([program = '', ...args]: Command): string {
  return execFileSync(program, args, { encoding: 'utf8', stdio: 'pipe' })
}
