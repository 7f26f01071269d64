import { join } from 'node:path'
import { fastStart } from '../servers/fast-start.ts'
import { Process } from '../servers/process.ts'
import { auditArguments } from './audit-arguments.ts'
import type { Scene } from './disasters.ts'

/** Runs the audit as a separate program, which shares no code with what it audits. Returns its exit code and output. */
export async function finalAudit({ shop, ledger }: Scene): Promise<{ code: number; lines: readonly string[] }> {
  const ledgerFile = join(shop.folder, 'ledger.jsonl')
  ledger.writeTo(ledgerFile)
  const program = [process.execPath, ...fastStart, join(import.meta.dirname, 'audit.ts')]
  const audit = new Process({ command: [...program, ...auditArguments(shop, ledgerFile)] }).spawn()
  await audit.closed
  return { code: (await audit.exited) ?? 1, lines: audit.lines }
}
