/** Runs tests of the MySQL resource with the newest `mysql2`, and with versions that cannot reset a connection. */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { mysqlPrograms } from '../../../infra/servers/mysql.ts'
import { bundledPackages } from '../../../infra/servers/process.ts'
import { newProject } from '../../processes/install/new-project.ts'

const files = [
  'packages/mysql/test/branches.integration.test.ts',
  'test/processes/libraries/mysql-pool.test.ts',
  'test/processes/libraries/mysql-pool-layers.slow.test.ts',
  'test/processes/libraries/mysql-libraries.test.ts',
]

/**
 * That test sends a quote to a server with NO_BACKSLASH_ESCAPES, which old versions escape wrongly on any connection.
 */
const withoutUnescapedQuotes = '^(?!.*texts arrive as they are)'

test.skipIf(mysqlPrograms() === undefined).each(['3.11.0', '3.21.1', 'latest'])(
  'branches and libraries work with mysql2 %s',
  async (version) => {
    using user = newProject()
    await user.run('npm', 'install', '--no-audit', '--no-fund', `mysql2@${version}`)
    const hook = `${import.meta.resolve('./other-mysql2.ts')}?${pathToFileURL(user.path('.')).href}`
    const options = {
      cwd: join(import.meta.dirname, '../../..'),
      // The bundle of this run lacks the private modules that those tests import.
      env: { ...process.env, [bundledPackages]: undefined, NODE_OPTIONS: `--import=${hook}`, NO_COLOR: '1' },
    }
    const run = (command: string, ...args: string[]) => promisify(execFile)(command, args, options)
    const found = await run('node', '--input-type=module', '-e', "console.log(import.meta.resolve('mysql2'))")
    expect(found.stdout).toContain('verdict-user-')
    const { stdout, stderr } = await run('npm', 'test', '--', ...files, '-t', withoutUnescapedQuotes)
    expect(stderr).not.toContain('VERDICT_LIBRARY_CHANGED')
    expect(stdout).toContain(`${files.length} passed (${files.length})`)
  },
  900_000,
)
