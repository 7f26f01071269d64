import { existsSync, globSync } from 'node:fs'
import { join } from 'node:path'
import { debianFolder, installedProgram } from './programs.ts'

/** The Debian package of each program. */
const packages = { ip: 'iproute2', nft: 'nftables', vde_switch: 'vde-switch', wirefilter: 'vde-wirefilter' }

export type NetworkTool = keyof typeof packages

/**
 * The words that start a network tool: an installed one, or else that of Debian's package, unpacked in .tools/.
 * @throws Error with a one-line message if there is none.
 */
export function networkTool(program: NetworkTool): readonly string[] {
  const installed = installedProgram(program)
  if (installed !== undefined) return [installed]
  try {
    const root = debianFolder(packages[program])
    const path = ['usr/bin', 'bin', 'usr/sbin', 'sbin'].map((folder) => join(root, folder, program)).find(existsSync)
    if (path === undefined) throw new Error(`The package ${packages[program]} does not contain ${program}.`)
    const libraries = globSync(['{usr/lib,lib}/*-linux-gnu*', 'usr/lib/*-linux-gnu*/vdeplug'], { cwd: root })
    if (libraries.length === 0) return [path]
    return ['env', `LD_LIBRARY_PATH=${libraries.map((folder) => join(root, folder)).join(':')}`, path]
  } catch (cause) {
    throw new Error(`There is no ${program} on PATH, and Debian's ${packages[program]} could not be fetched.`, {
      cause,
    })
  }
}
