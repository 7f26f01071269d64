/** The two kinds of server that the driver reaches, as messages name them. */
export type ServerKind = 'MySQL' | 'MariaDB'

export function kindOfServer(version: string): ServerKind {
  return version.includes('MariaDB') ? 'MariaDB' : 'MySQL'
}

/**
 * Why a server of this version cannot be used. Before MySQL 8.0.30, a crash can leave the binary log and the data
 * inconsistent. Before 10.5, MariaDB rolls a prepared transaction back when its session ends, and its later versions
 * before 10.11 are untested.
 */
export function faultInVersion(version: string): string | undefined {
  const oldest = kindOfServer(version) === 'MySQL' ? [8, 0, 30] : [10, 11, 0]
  const isOld = isBefore(version, oldest)
  return isOld ? `The server's version is ${version}, expected ${oldest.join('.')} or later. Upgrade it.` : undefined
}

/**
 * Whether this version of MySQL stops all transactions while it lists their locks, which takes seconds if one has
 * locked millions of rows.
 */
export function stallsToListLocks(version: string): boolean {
  const series = version.startsWith('8.0.') ? [8, 0, 40] : version.startsWith('8.4.') ? [8, 4, 3] : [9, 1, 0]
  return isBefore(version, series)
}

function isBefore(version: string, other: readonly number[]): boolean {
  const [major = 0, minor = 0, patch = 0] = version.split(/\D/, 3).map(Number)
  return [major, minor, patch].reduce((order, part, index) => order || part - (other[index] ?? 0), 0) < 0
}
