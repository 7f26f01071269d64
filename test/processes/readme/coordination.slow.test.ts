import { execFile, spawn } from 'node:child_process'
import { mkdirSync, mkdtempDisposableSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { ended, startOptions } from '../../../infra/servers/process.ts'
import { releasedOutputs, shapeOf } from '../../../packages/cli/test/reference.ts'
import { verdictUnder } from '../../../packages/cli/test/replica/replica.ts'
import { outputOfExample } from './example.ts'
import { type Program, root, startDev, startProgram } from './program.ts'

const folder = join(root, 'examples/locks')
const programs = ['instances', 'leader', 'routing', 'worker'].map((name) => `${name}.ts`)
const resources = new AsyncDisposableStack()
let dev: Program & { readonly setting: Readonly<Record<string, string>> }
let exampleOutput: string

beforeAll(async () => {
  const data = join(root, '.tools', 'data')
  mkdirSync(data, { recursive: true })
  const own = mkdtempDisposableSync(join(data, 'coordination-'))
  resources.defer(() => own.remove())
  dev = resources.use(await startDev(own.path))
  exampleOutput = await outputOfExample('locks', own.path, dev.setting)
  // The example has stopped its inventory service, so the other tests start it again on the same store.
  const env = { ...process.env, ...dev.setting }
  const inventory = spawn(process.execPath, [...startOptions, join(folder, 'inventory.ts')], {
    cwd: own.path,
    env,
    stdio: 'inherit',
  })
  resources.defer(async () => {
    inventory.kill()
    await ended(inventory)
  })
})

afterAll(() => resources.disposeAsync())

const run = async (name: string): Promise<string> => {
  const env = { ...process.env, ...dev.setting }
  return (await promisify(execFile)(process.execPath, [...startOptions, join(folder, `${name}.ts`)], { env })).stdout
}

/** Runs a command and returns its output. @throws an error with the command's exit code and error output. */
const verdict = async (...args: string[]): Promise<string> => {
  const { code, out, err } = await verdictUnder(dev.setting, ...args)
  if (code !== 0) throw Object.assign(new Error(err), { code })
  return out
}

/**
 * Runs a command with `--json`, checks that the output has the released fields, and returns it.
 */
async function shown(command: keyof typeof releasedOutputs, ...args: string[]): Promise<unknown> {
  const data: unknown = JSON.parse(await verdict(...command.split(' '), ...args, '--json'))
  expect(shapeOf(data)).toEqual(shapeOf(releasedOutputs[command]))
  return data
}

const start = (name: string, ready: RegExp): Promise<Program> =>
  startProgram([join(folder, `${name}.ts`)], ready, dev.setting)

test.each(programs)('the example %s has at most 20 lines', (file) => {
  const program = readFileSync(join(folder, file), 'utf8')
  expect(program.trimEnd().split('\n').length).toBeLessThanOrEqual(20)
})

test('a job is done once, however often it is started', async () => {
  const outputs = await Promise.all([run('nightly'), run('nightly'), run('nightly')])
  expect(outputs.toSorted()).toEqual(['already done\n', 'already done\n', 'done\n'])
})

test('in the locks example, each job of a list is done once by several processes', () => {
  expect(exampleOutput.match(/did \w+/g)?.toSorted()).toEqual(['did cup', 'did pan', 'did pot'])
})

test('in the locks example, a second process takes over when the leader stops', () => {
  expect(exampleOutput).toContain('leader.ts #1: leading\n  (stopping #1)\n  leader.ts #2: leading\n')
})

test('in the locks example, each worker locks a different shard', () => {
  expect(exampleOutput.match(/working on .*/g)).toEqual(['working on shards/1', 'working on shards/2'])
})

test('routing changes with the stock, and instances are found', async () => {
  expect(exampleOutput).toContain('routing.ts: orders go to south\n')
  expect(await run('instances')).toBe("[ 'http://10.0.0.7:8080' ]\n")
})

test('an operator sees the holders, and takes a lock from a process that hangs', async () => {
  expect(await verdict('lock', 'list')).toMatch(/: no lock is held$/m)
  await using _leader = await start('leader', /leading/)
  await using _worker = await start('worker', /working/)
  await using _instance = await startProgram([join(import.meta.dirname, 'standing.ts')], /registered/, dev.setting)
  expect(await shown('lock list')).toMatchObject({ locks: [{ name: 'shards/1', waiting: 0 }] })
  expect(await shown('election show', 'restock')).toMatchObject({ elections: [{ leader: { owner: 'restock' } }] })
  const services = [{ name: 'render', instances: [{ value: 'here' }] }]
  await expect.poll(() => shown('service list')).toMatchObject({ services }) // The entry of instances.ts expires.
  const end = ['lock', 'end', 'shards/1', '--by', 'alice', '--because', 'it hangs']
  await expect(verdict(...end, '--token', '5')).rejects.toThrow('No holder of shards/1 has the token 5. It is held by')
  await expect(verdict(...end, '--token', 'abc')).rejects.toMatchObject({ code: 2 })
  await expect(verdict(...end)).rejects.toMatchObject({ code: 5 })
  expect(await verdict(...end, '--yes')).toContain('ended')
  // The worker moves on to the next shard.
  await expect.poll(async () => (await verdict('lock', 'list')).match(/shards\/\d/g)).toEqual(['shards/2'])
  await expect(verdict(...end, '--yes')).rejects.toMatchObject({ code: 3 })
})

test('an operator changes a setting, unless it was changed since', async () => {
  expect(await verdict('setting', 'set', 'rate', '"eu"')).toBe('"eu"\n')
  const { revision } = (await shown('setting get', 'rate')) as { revision: number }
  await verdict('setting', 'set', 'rate', '7')
  await expect(verdict('setting', 'set', 'rate', '8', '--expect', String(revision))).rejects.toMatchObject({ code: 5 })
  await expect(verdict('setting', 'set', 'rate', 'eu')).rejects.toThrow('is not valid JSON')
  for (const mistyped of ['', ' ', '0x0', '-1', '1.5'])
    await expect(verdict('setting', 'set', 'rate', '8', '--expect', mistyped)).rejects.toMatchObject({ code: 2 })
  await expect(verdict('setting', 'set', 'rate', '8', '--expect', 'absent')).rejects.toMatchObject({ code: 5 })
  await expect(verdict('setting', 'set', 'rate', '{ "a": 12345678901234567890 }')).rejects.toThrow(
    'Pass it as a string',
  )
  await expect(verdict('setting', 'set', 'rate', JSON.stringify('x'.repeat(61_500)))).rejects.toThrow(
    'the fixed limit is 61440',
  )
  expect(await verdict('setting', 'get', 'rate')).toBe('7\n')
  await using watching = await startProgram(
    [join(root, 'packages/cli/src/main.ts'), 'setting', 'watch', 'rate'],
    /\d/,
    dev.setting,
  )
  expect(watching.line).toBe('7')
  expect(await verdict('setting', 'delete', 'rate')).toBe('null\n')
  await expect(verdict('setting', 'get', 'rate')).rejects.toMatchObject({ code: 3 })
})
