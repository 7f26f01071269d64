// Records a key whose value has decimals: `node --conditions=@verdict/source record.ts <version>`.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { recordPostgres } from '../record-keys.ts'
import { recordedKey, sendRequests } from './application.ts'

const [version] = process.argv.slice(2)
if (version === undefined) throw new Error('Expected the name of the version to record, for example 0.14.0.')
const [, sql] = await recordPostgres((database) => sendRequests(database, recordedKey))
// What was recorded once stays as it is.
writeFileSync(join(import.meta.dirname, `${version}.postgres.sql`), sql, { flag: 'wx' })
