import { execFile } from 'node:child_process'
import { cpSync, mkdtempDisposableSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { freePort } from '../../../infra/servers/port.ts'
import { order, startServers, writePrograms } from './nestjs-guide.ts'
import { root, startProgram } from './program.ts'
import { typeErrorsIn } from './type-errors.ts'

const tsc = (...args: string[]) => promisify(execFile)(join(root, 'infra/node_modules/.bin/tsc'), args)

function newProject() {
  const folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-nestjs-'))
  for (const file of ['package.json', 'tsconfig.json'])
    cpSync(join(root, 'examples/express-and-nestjs', file), join(folder.path, file))
  symlinkSync(join(root, 'test/node_modules'), join(folder.path, 'node_modules'))
  writePrograms(folder.path)
  return folder
}

test('the services of the example for typed operations sell what is in stock, and keep no order that was refused', async () => {
  using folder = newProject()
  await tsc('-p', folder.path, '--noCheck')
  await using running = new AsyncDisposableStack()
  const servers = running.use(await startServers(folder.path))
  const serve = async (name: string): Promise<number> => {
    const port = await freePort()
    running.use(
      await startProgram([join(folder.path, 'built', name, 'main.js')], /^Listening/, servers.environment(name, port)),
    )
    return port
  }
  const [port] = await Promise.all([serve('orders'), serve('stock')])
  expect([await order(port, 'mug'), await order(port, 'mug'), await order(port, 'hat')]).toEqual([
    [201, { sku: 'mug' }],
    [409, { statusCode: 409, code: 'ConflictException', message: 'No mug is left.' }],
    [404, { statusCode: 404, code: 'NotFoundException', message: 'There is no item hat.' }],
  ])
  expect(await servers.orders()).toEqual([{ sku: 'mug' }])
})

test('the programs of the NestJS guide and of its example have no type errors', async () => {
  using folder = newProject()
  cpSync(join(root, 'examples/nestjs/services'), join(folder.path, 'example'), { recursive: true })
  symlinkSync(join(root, 'examples/nestjs/node_modules'), join(folder.path, 'example/node_modules'))
  expect(await typeErrorsIn(folder.path, ['*/*.ts', 'example/*/*.ts'])).toEqual([])
})
