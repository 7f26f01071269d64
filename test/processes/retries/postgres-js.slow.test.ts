import { openPostgresJs } from './drivers.ts'
import { loaderPrograms } from './loader-programs.ts'
import { useShop } from './shop.ts'
import { sqlPrograms } from './sql-programs.ts'

// A branch receives the parallel queries of postgres.js one after another, so the first result excuses the second.
const programs = sqlPrograms.filter(({ title }) => !title.includes('a parallel read has changed'))

useShop()('postgres-js', openPostgresJs, [...loaderPrograms, ...programs])
