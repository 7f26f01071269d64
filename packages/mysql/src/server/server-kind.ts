/** The two kinds of server that the driver reaches, as messages name them. */
export type ServerKind = 'MySQL' | 'MariaDB'

export function kindOfServer(version: string): ServerKind {
  return version.includes('MariaDB') ? 'MariaDB' : 'MySQL'
}

/**
 * Why a server of this version cannot be used. Before 8.0.30 a crash of MySQL leaves binary log and data apart. Before 10.5 MariaDB rolls a prepared transaction
 * back when its session ends; versions between that and 10.11 were never tried.
 */
export function faultInVersion(version: string): string | undefined {
  const [major = 0, minor = 0, patch = 0] = version.split(/\D/, 3).map(Number)
  const oldest = kindOfServer(version) === 'MySQL' ? [8, 0, 30] : [10, 11, 0]
  const isOld = [major, minor, patch].reduce((order, part, index) => order || part - (oldest[index] ?? 0), 0) < 0
  return isOld ? `The server's version is ${version}, expected ${oldest.join('.')} or later. Upgrade it.` : undefined
}
