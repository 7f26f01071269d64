import { execFileSync } from 'node:child_process'
import { join } from 'node:path'

/** The lines of Node whose newest releases a candidate must work on. */
export const nodeLines: readonly string[] = ['26', 'latest']

/**
 * Installs the newest release of a line of Node into a folder, and returns the path of its program. It is not kept in
 * .tools/, where it would stay the same after the next release.
 */
export function installNode(folder: string, line: string): string {
  const platform = process.platform === 'darwin' && process.arch === 'arm64' ? 'bin-darwin' : process.platform
  const name = `node-${platform}-${process.arch}`
  const flags = ['--prefix', folder, '--ignore-scripts', '--no-audit', '--no-fund']
  execFileSync('npm', ['install', ...flags, `${name}@${line}`], { stdio: 'pipe' })
  return join(folder, 'node_modules', name, 'bin', 'node')
}
