import { openPg } from './drivers.ts'
import { entityPrograms, mikroOrmPrograms, sequelizePrograms, trackedEntityPrograms } from './entity-programs.ts'
import { openDrizzle, openKnex, openMikroOrm, openPrisma, openSequelize, openTypeOrm } from './libraries.ts'
import { batchPrograms, loaderPrograms } from './loader-programs.ts'
import { useShop } from './shop.ts'
import { sqlPrograms } from './sql-programs.ts'
import { streamPrograms } from './stream-programs.ts'

const testPrograms = useShop()
const ormPrograms = [...loaderPrograms, ...entityPrograms]

testPrograms('pg', openPg, [...loaderPrograms, ...streamPrograms, ...sqlPrograms])
testPrograms('prisma', openPrisma, [...loaderPrograms, ...batchPrograms])
testPrograms('drizzle', openDrizzle, loaderPrograms)
testPrograms('knex', openKnex, loaderPrograms)
testPrograms('typeorm', openTypeOrm, ormPrograms)
testPrograms('sequelize', openSequelize, [...ormPrograms, ...trackedEntityPrograms, ...sequelizePrograms])
testPrograms('mikro-orm', openMikroOrm, [...ormPrograms, ...trackedEntityPrograms, ...mikroOrmPrograms])
