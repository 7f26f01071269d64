import { afterEach, expect, test, vi } from 'vitest'
import { program } from '../src/commands/start-command.ts'

const argv = process.argv
afterEach(() => {
  vi.unstubAllEnvs()
  process.argv = argv
})

test.each([
  ['installed for all', '/usr/bin/verdict', {}, 'verdict'],
  ['installed in a project', '/srv/shop/node_modules/.bin/verdict', {}, 'npx verdict'],
  ['by npx, which extends PATH', '/usr/bin/verdict', { npm_command: 'exec' }, 'npx verdict'],
  ['in a clone', '/srv/verdict/packages/cli/src/main.ts', { npm_lifecycle_event: 'verdict' }, 'npm run -s verdict --'],
])(
  'suggested commands invoke the program in the same way as the current command: %s',
  (_, file, environment, expected) => {
    const surroundings = { PATH: '/usr/local/bin:/usr/bin', npm_command: undefined, npm_lifecycle_event: undefined }
    for (const [name, value] of Object.entries({ ...surroundings, ...environment })) vi.stubEnv(name, value)
    process.argv = ['node', file]
    expect(program()).toBe(expected)
  },
)
