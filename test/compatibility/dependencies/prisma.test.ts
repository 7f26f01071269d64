import { execFileSync } from 'node:child_process'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe } from 'vitest'
import { type PrismaKit, useBank } from '../../processes/libraries/prisma/bank.ts'
import { testHazards } from '../../processes/libraries/prisma/hazards.ts'
import { loadPrisma8 } from '../../processes/libraries/prisma/prisma-8-client.ts'
import { testPrisma8 } from '../../processes/libraries/prisma/prisma-8-hazards.ts'
import { testStart } from '../../processes/libraries/prisma/start.ts'

// Verdict relies on internals of Prisma, so the hazards run on the oldest supported version and on the newest release.

const schemaFor = (isSix: boolean): string => `
generator client {
  provider = "prisma-client-js"
  output = "./client"
  ${isSix ? 'engineType = "client"' : ''}
}
datasource db {
  provider = "postgresql"
  ${isSix ? 'url = env("DATABASE_URL")' : ''}
}
model account {
  id String @id
  cents Int
  entry entry?
}
model entry {
  account String @id
  owner account @relation(fields: [account], references: [id])
  at DateTime @db.Timestamptz
  size BigInt
}
`

/** Installs packages in a temporary folder, and returns its path. */
function folderWith(dependencies: Readonly<Record<string, string>>): string {
  const folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-prisma-'))
  afterAll(() => folder.remove())
  const { path: cwd } = folder
  writeFileSync(join(cwd, 'package.json'), JSON.stringify({ name: 'bank', private: true, dependencies }))
  execFileSync('npm', ['install', '--no-audit', '--no-fund', '--ignore-scripts', '--silent'], { cwd, stdio: 'inherit' })
  return cwd
}

function install(version: string): PrismaKit {
  const cwd = folderWith({ prisma: version, '@prisma/client': version, '@prisma/adapter-pg': version })
  writeFileSync(join(cwd, 'schema.prisma'), schemaFor(version.startsWith('6.')))
  // Generating a client needs no native engine. These variables name an existing file, so that Prisma downloads none.
  const engines = { PRISMA_SCHEMA_ENGINE_BINARY: '/bin/true', PRISMA_QUERY_ENGINE_LIBRARY: '/bin/true' }
  const env = { ...process.env, ...engines, CHECKPOINT_DISABLE: '1' }
  execFileSync(process.execPath, ['node_modules/prisma/build/index.js', 'generate'], { cwd, env })
  const load = createRequire(join(cwd, 'any.js'))
  const { PrismaClient } = load('./client')
  return { PrismaClient, PrismaPg: load('@prisma/adapter-pg').PrismaPg, Pool: load('pg').Pool }
}

const bank = useBank()

// The newest version of the package `prisma` may be ahead of the client.
const newest = execFileSync('npm', ['view', '@prisma/client', 'version'], { encoding: 'utf8' }).trim()

describe.each(['6.16.0', newest])('Prisma %s', (version) => {
  const kit = install(version)
  describe('on a pool', () => testHazards(kit, bank, 'a pool', 32))
  describe('on an address', () => testHazards(kit, bank, 'an address', 32))
  describe('the start', () => testStart(kit, bank))
})

describe('the newest @prisma/orm-postgres', () => {
  const kit = loadPrisma8(join(folderWith({ '@prisma/orm-postgres': 'latest' }), 'any.js'))
  describe('on a pool', () => testPrisma8(kit, bank, 'a pool', 32))
  describe('on an address', () => testPrisma8(kit, bank, 'an address', 32))
})
