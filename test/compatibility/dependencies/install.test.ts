/** Installs Verdict with older and less common tools. Run `npm test -- --mode versions` before a release. */
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import manifest from '../../../package.json' with { type: 'json' }
import { addByPnpm, newProject, packVerdict } from '../../processes/install/new-project.ts'
import { statusOfNewReplica } from '../../processes/install/start-replica.ts'

/** The package with the Node binary for this machine, in the oldest version that `verdict` supports. */
const nodePackage = `node-${process.platform === 'darwin' ? 'bin-darwin' : process.platform}-${process.arch}`
const oldestNode = `${manifest.engines.node.replace('>=', '')}.0`

vi.setConfig({ testTimeout: 600_000, hookTimeout: 600_000 }) // each installs hundreds of packages

let packed: ReturnType<typeof packVerdict>

beforeAll(() => {
  packed = packVerdict()
})

afterAll(() => packed[Symbol.dispose]())

function addBy(yarn: string): typeof addByPnpm {
  return (user, ...packages) => user.run('npx', '--yes', yarn, 'add', ...packages)
}

test.each([
  ['pnpm', addByPnpm],
  ['yarn 1', addBy('yarn@1.22.22')],
  ['yarn 4', addBy('@yarnpkg/cli-dist@4.18.0')],
])("installed by %s, it runs the README's program, and the command `verdict`", async (_, add) => {
  using user = newProject()
  await add(user, `verdict@file:${packed.tarball}`, 'zod', 'pg', 'undici')
  expect(await user.run('node', 'first.mts')).toBe('[ 30, 70 ]\n')
  expect(await user.run('node', 'common.cjs')).toBe('function function function function function\n')
  expect(await user.run('node', 'routes.cjs')).toBe('1 2 3 TransactionAborted 3\n')
  expect(await user.run('node', 'node_modules/verdict/dist/bin.cjs', '--version')).toMatch(/^\d+\.\d+\.\d+\n$/)
})

describe('in a project with the oldest Node, and with TypeScript 5', () => {
  let user: ReturnType<typeof newProject>
  const node = () => user.path(`node_modules/${nodePackage}/bin/node`)

  beforeAll(async () => {
    user = newProject()
    const tools = ['zod', 'pg', 'undici', '@types/node@26', 'typescript@5.9', `${nodePackage}@${oldestNode}`]
    await user.run('npm', 'install', '--no-audit', '--no-fund', packed.tarball, ...tools)
  })

  afterAll(() => user[Symbol.dispose](), 120_000) // thousands of files

  test('transactions run', async () => {
    // LMDB is durable only on a disk, and the system's folder for temporary files may lie in memory.
    expect(await user.run(node(), 'transfer.cjs')).toBe(`${oldestNode} [ 105, 3 ]\n`)
  })

  test('HTTP requests take part in transactions', async () => {
    expect(await user.run(node(), 'routes.cjs')).toBe('1 2 3 TransactionAborted 3\n')
  })

  test('a replica starts, and `verdict status` sees it lead', async () => {
    const status = await statusOfNewReplica(user, node())
    expect(status).toMatchObject({ group: expect.stringContaining('main'), leader: 'n1' })
  })

  test('a service of NestJS 10 passes its tests, in Jest with ts-jest', async () => {
    const nest = ['common', 'core', 'platform-express', 'testing'].map((name) => `@nestjs/${name}@10.4`)
    const others = ['reflect-metadata', 'rxjs', 'jest', 'ts-jest']
    await user.run('npm', 'install', '--no-audit', '--no-fund', ...nest, ...others)
    const options = ['--rootDir', 'nest', '--preset', 'ts-jest', '--testRegex', 'spec.ts$']
    await user.run(node(), 'node_modules/jest/bin/jest.js', ...options)
  })

  test.each([
    ['node16', 'node16'],
    ['commonjs', 'node10'], // looks for no `exports`
  ])('types are right with module %s and resolution %s', async (module, resolution) => {
    const settings = ['--module', module, '--moduleResolution', resolution, '--esModuleInterop', '--skipLibCheck']
    await user.run(
      'npx',
      'tsc',
      '--noEmit',
      '--strict',
      '--target',
      'es2022',
      '--types',
      'node',
      ...settings,
      'typed.ts',
      'typed-http.ts',
      'metadata.ts',
    )
  })
})
