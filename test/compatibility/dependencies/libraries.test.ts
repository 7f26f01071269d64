import { execFileSync } from 'node:child_process'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll } from 'vitest'
import { testJoinedServices } from '../../processes/libraries/joined-cases.ts'

// The oldest versions of libraries whose objects take part in transactions.

const oldest = {
  pg: '8.11.0',
  typeorm: '0.3.17',
  sequelize: '6.6.5',
  knex: '1.0.1',
  kysely: '0.24.2',
  'drizzle-orm': '0.29.0',
  '@mikro-orm/core': '6.6.17',
  '@mikro-orm/postgresql': '6.6.17',
  postgres: '4.0.0',
}

const folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-libraries-'))
afterAll(() => folder.remove())
writeFileSync(join(folder.path, 'package.json'), JSON.stringify({ name: 'old', private: true, dependencies: oldest }))
const options = ['--no-audit', '--no-fund', '--ignore-scripts', '--legacy-peer-deps', '--silent']
execFileSync('npm', ['install', ...options], { cwd: folder.path, stdio: 'inherit' })

testJoinedServices(createRequire(join(folder.path, 'any.js')), ['prisma'])
