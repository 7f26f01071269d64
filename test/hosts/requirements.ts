import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { whyNoNatsServer } from '../../infra/servers/nats.ts'
import { type NetworkTool, networkTool } from '../../infra/servers/network-tools.ts'
import { postgresPrograms } from '../../infra/servers/postgres.ts'
import { installedProgram } from '../../infra/servers/programs.ts'
import { hasCommit, previousCommit } from '../compatibility/data/released-sources.ts'
import { programsOf } from './database.ts'
import { usesPreviousRelease } from './layout.ts'
import { runSync } from './run-sync.ts'
import type { Scenario } from './scenario.ts'

/**
 * Returns a message that explains why this machine cannot run the test hosts, or undefined if it can. It may download
 * programs.
 */
export function whyNoHosts(): string | undefined {
  if (process.platform !== 'linux') return 'The test hosts need Linux.'
  if (process.getuid?.() !== 0) return 'The test hosts need root, to create network namespaces.'
  const missing = ['bash', 'mount', 'nsenter', 'setpriv', 'unshare'].find((name) => !installedProgram(name))
  if (missing !== undefined) return `The test hosts need ${missing} on PATH.`
  return (
    whyNot('The test hosts need iproute2.', () => networkTool('ip')) ??
    whyNot('The test hosts need network namespaces, which this machine does not allow.', () =>
      tryInNamespaces('mount --bind /etc/hosts /etc/hosts && "$@" link add type bridge && "$@" link add type veth'),
    ) ??
    whyNot('The test hosts need PostgreSQL.', postgresPrograms) ??
    whyNoNatsServer()
  )
}

/** Returns a message that explains why a machine with test hosts cannot run this scenario, or undefined if it can. */
export function whyNotScenario({ layout = {}, tools = [] }: Pick<Scenario, 'layout' | 'tools'>): string | undefined {
  if (usesPreviousRelease(layout) && !hasCommit(previousCommit))
    return `This clone lacks the commit ${previousCommit} of the previous release.`
  if (layout.stallingDisk && !installedProgram('cc')) return 'A stalling disk needs cc on PATH.'
  if (layout.hasDisks && !(installedProgram('mkfs.ext4') && existsSync('/dev/loop-control')))
    return 'A power cut needs mkfs.ext4 on PATH, and loop devices.'
  if (layout.hasStandby && !existsSync(join(postgresPrograms(), 'pg_basebackup')))
    return 'A standby needs pg_basebackup.'
  const hasDelay = layout.delayMs !== undefined
  const needed: readonly NetworkTool[] = hasDelay ? [...tools, 'vde_switch', 'wirefilter'] : tools
  return whyNot('A program is missing.', () => {
    if (layout.stockDatabase) programsOf(layout.stockDatabase)
    for (const tool of needed) networkTool(tool)
    if (hasDelay) tryInNamespaces('"$@" tuntap add mode tap')
  })
}

/** Runs a script in namespaces that end with it. `"$@"` is the program `ip`. */
function tryInNamespaces(script: string): void {
  runSync(['unshare', '--net', '--mount', '--uts', '--ipc', 'sh', '-c', script, 'sh', ...networkTool('ip')])
}

function whyNot(consequence: string, attempt: () => unknown): string | undefined {
  try {
    attempt()
    return undefined
  } catch (error) {
    return `${consequence} (${(error instanceof Error ? error.message : String(error)).trim().split('\n').at(-1)})`
  }
}
