import { describe } from 'vitest'
import { mysqlPrograms } from '../../../infra/servers/mysql.ts'
import { openMysql2 } from './drivers.ts'
import { entityPrograms, sequelizePrograms, trackedEntityPrograms } from './entity-programs.ts'
import { openSequelize, openTypeOrm } from './libraries.ts'
import { loaderPrograms } from './loader-programs.ts'
import { useShop } from './shop.ts'
import { sqlPrograms } from './sql-programs.ts'

const server = mysqlPrograms()

describe.skipIf(server === undefined)('on MySQL', () => {
  const testPrograms = useShop(server)
  const ormPrograms = [...loaderPrograms, ...entityPrograms]

  testPrograms('mysql2', openMysql2, [...loaderPrograms, ...sqlPrograms])
  testPrograms('typeorm', openTypeOrm, ormPrograms)
  testPrograms('sequelize', openSequelize, [...ormPrograms, ...trackedEntityPrograms, ...sequelizePrograms])
})
