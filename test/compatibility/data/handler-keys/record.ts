// Records the keys that `@UseTransaction` stores: `node --conditions=@verdict/source record.ts <version>`.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { recordMariaDb, recordPostgres } from '../record-keys.ts'
import { recordedKey, sendRequests } from './application.ts'

const [version] = process.argv.slice(2)
if (version === undefined) throw new Error('Expected the name of the version to record, for example 0.14.0.')
for (const [kind, record] of Object.entries({ postgres: recordPostgres, mysql: recordMariaDb })) {
  const [, sql] = await record((database) => sendRequests(database, recordedKey))
  // What was recorded once stays as it is.
  writeFileSync(join(import.meta.dirname, `${version}.${kind}.sql`), sql, { flag: 'wx' })
}
