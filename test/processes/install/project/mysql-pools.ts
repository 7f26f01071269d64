import { createPool } from 'mysql2'
import { createPool as createPromisePool } from 'mysql2/promise'
import { mysql } from 'verdict/mysql'

export const resources: readonly unknown[] = [mysql(createPool({})), mysql(createPromisePool({}))]
