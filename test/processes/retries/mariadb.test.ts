import { describe } from 'vitest'
import { mariaDbPrograms } from '../../../infra/servers/mysql.ts'
import { openMysql2 } from './drivers.ts'
import { loaderPrograms } from './loader-programs.ts'
import { useShop } from './shop.ts'
import { sqlPrograms } from './sql-programs.ts'

const server = mariaDbPrograms()

describe.skipIf(server === undefined)('on MariaDB', () => {
  useShop(server)('mysql2', openMysql2, [...loaderPrograms, ...sqlPrograms])
})
