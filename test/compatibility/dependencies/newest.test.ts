// Tests what a new user gets today: packages are installed without versions or a lockfile.
import { createRequire } from 'node:module'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { newProject } from '../../processes/install/new-project.ts'
import { testJoinedServices } from '../../processes/libraries/joined-cases.ts'

/** The newest series that the tests cover. Raise one only together with its tests and the manual. */
const tested = {
  pg: '8',
  mysql2: '3',
  postgres: '4',
  'drizzle-orm': '0.45',
  knex: '3',
  kysely: '0.29',
  typeorm: '1',
  sequelize: '6',
  '@mikro-orm/core': '7',
  prisma: '8', // its guide begins with this tool, so it also reveals a client under a new name
  '@nestjs/core': '12',
  next: '16',
  undici: '8',
  axios: '1',
  express: '5',
  fastify: '5',
  jest: '30',
  vitest: '5',
  nock: '15',
  msw: '3',
}

const user = newProject()
afterAll(() => user[Symbol.dispose](), 120_000) // thousands of files

test.each(Object.entries(tested))(
  'the newest release of %s belongs to the tested series %s',
  async (name, series) => {
    const version = await user.run('npm', 'view', name, 'version')
    expect(/^(0\.)?\d+/.exec(version)?.[0]).toBe(series)
  },
  120_000,
)

describe('the newest database libraries', () => {
  const orms = ['typeorm', 'reflect-metadata', 'sequelize', 'pg-hstore', '@mikro-orm/core', '@mikro-orm/postgresql']
  beforeAll(async () => {
    await user.run('npm', 'install', '--no-audit', 'pg', 'postgres', 'drizzle-orm', 'knex', 'kysely', ...orms)
  }, 600_000)
  testJoinedServices(createRequire(user.path('any.js')), ['prisma'])
})
