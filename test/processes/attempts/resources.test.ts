import { describe } from 'vitest'
import { isInstalled } from '../../../infra/servers/fixture.ts'
import { describeAttempts } from './attempt-rules.ts'
import { inMemory, onLmdb, onMysql, onPostgres } from './stores.ts'

describe('in memory', () => describeAttempts(inMemory))
describe('on LMDB', () => describeAttempts(onLmdb))
describe('on PostgreSQL', () => describeAttempts(onPostgres))
describe.runIf(isInstalled('MariaDB'))('on MariaDB', () => describeAttempts(onMysql('MariaDB')))
