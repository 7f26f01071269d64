import { faultInVersion } from '../../packages/mysql/src/server/server-kind.ts'
import { type MysqlPrograms, mariaDbPrograms, mysqlPrograms, versionOf } from '../servers/mysql.ts'

/**
 * The server for the points of the shop's customers: MariaDB, else MySQL. Undefined if no supported server is installed
 * or can be fetched.
 */
export async function findLoyaltyServer(): Promise<MysqlPrograms | undefined> {
  for (const find of [mariaDbPrograms, mysqlPrograms]) {
    const programs = find()
    if (programs !== undefined && faultInVersion(await versionOf(programs)) === undefined) return programs
  }
  return undefined
}
