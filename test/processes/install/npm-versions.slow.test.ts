import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import manifest from '../../../package.json' with { type: 'json' }
import { canHideServers, type Machine, newMachine } from './new-machine.ts'
import { newProject } from './new-project.ts'

describe.runIf(canHideServers).each([
  ['11', ''],
  ['latest', '--allow-git=root'],
])('with npm %s', (version, gitFlags) => {
  let machine: Machine

  beforeAll(() => {
    machine = newMachine(version)
  })

  afterAll(() => machine[Symbol.dispose]())

  async function installAndTransfer(args: string): Promise<string> {
    using user = newProject()
    await machine.run(user.path('.'), `npm install --no-audit --no-fund ${args}`)
    expect(await machine.run(user.path('.'), 'node_modules/.bin/verdict --version')).toBe(`${manifest.version}\n`)
    return await machine.run(user.path('.'), 'node first.mts')
  }

  test('the file from `npm run pack` installs, and commits a transaction', async () => {
    await machine.run(machine.clone, 'npm run pack')
    const file = join(machine.clone, 'packed', `verdict-${manifest.version}.tgz`)
    expect(await installAndTransfer(`'${file}'`)).toBe('[ 30, 70 ]\n')
  })

  test('a Git URL installs, and commits a transaction', async () => {
    expect(await installAndTransfer(`${gitFlags} 'git+${pathToFileURL(machine.clone).href}'`)).toBe('[ 30, 70 ]\n')
  })
})
