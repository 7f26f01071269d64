import { loadedVersions, version } from '@verdict/protocol/internal'
import { currentContext } from './current.ts'

/**
 * What a version of Verdict offers to other versions in its process, which cannot share its transactions. Later
 * versions must keep this form.
 */
interface LoadedVersion {
  /**
   * Makes the transaction of the running code abort with this message. Returns false if the code belongs to no
   * transaction of this version.
   */
  refuse(message: string): boolean
  /** Runs code outside of the transactions of this version. */
  outside<T>(work: () => T): T
}

const versions = loadedVersions as Map<string, LoadedVersion>

/** Announces this version to the others, with its way to leave a transaction. */
export function announceVersion(outside: LoadedVersion['outside']): void {
  if (!versions.has(version)) versions.set(version, { refuse, outside })
}

/** Whether this process has loaded more than one version. */
export function hasOtherVersions(): boolean {
  return versions.size > 1
}

function refuse(message: string): boolean {
  const { kind, phase, operation, transaction } = currentContext()
  if (kind === 'none' || phase === 'detached') return false
  if (kind === 'callback') transaction.refuse(message)
  else operation.stray?.(message)
  return true
}

/**
 * Aborts a transaction of another version of Verdict in which the running code is. This version would take the code for
 * outside of any transaction.
 * @param what names what the code has used
 * @returns the message with which the caller must refuse the code, or undefined if there is no such transaction
 */
export function refuseInOtherVersion(what: string): string | undefined {
  if (!hasOtherVersions()) return undefined
  for (const [other, loaded] of versions) {
    if (other === version) continue
    const message = `${what} of Verdict ${version} was used in a transaction of Verdict ${other}. This process has loaded both copies, and only copies of the same version can share a transaction. Install a single version (see npm ls verdict), and restart the process.`
    if (loaded.refuse(message)) return message
  }
  return undefined
}

/** Runs code outside of the transactions of all versions that this process has loaded. */
export function outsideAllVersions<T>(work: () => T): T {
  return [...versions.values()].reduce((inner, loaded) => () => loaded.outside(inner), work)()
}
