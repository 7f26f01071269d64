import { execFileSync } from 'node:child_process'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll } from 'vitest'
import { drizzle, mikroOrm, sequelize, testReplicas, typeOrm } from '../../processes/libraries/replicas/libraries.ts'
import { usePostgresStandby } from '../../processes/libraries/replicas/servers.ts'

// Read replicas with older versions of the libraries. This Drizzle does not list its replicas, and this MikroORM is
// built on Knex.

const dependencies = {
  pg: '8.11.0',
  typeorm: '0.3.17',
  sequelize: '6.6.5',
  'drizzle-orm': '0.44.5',
  '@mikro-orm/core': '6.6.17',
  '@mikro-orm/postgresql': '6.6.17',
}

const folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-replicas-'))
afterAll(() => folder.remove())
writeFileSync(join(folder.path, 'package.json'), JSON.stringify({ name: 'old', private: true, dependencies }))
const options = ['--no-audit', '--no-fund', '--ignore-scripts', '--legacy-peer-deps', '--silent']
execFileSync('npm', ['install', ...options], { cwd: folder.path, stdio: 'inherit' })

testReplicas(
  { drizzle, typeOrm, sequelize, mikroOrm },
  usePostgresStandby(),
  createRequire(join(folder.path, 'any.js')),
)
