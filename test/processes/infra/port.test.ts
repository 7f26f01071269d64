import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { freePorts, reserve } from '../../../infra/servers/port.ts'
import { ended, lineOf, startOptions } from '../../../infra/servers/process.ts'

const source = new URL('../../../infra/servers/port.ts', import.meta.url).href

/** Starts a process that prints the value of an expression, and then lives until its input ends. */
async function evaluate(expression: string) {
  const program = `const { freePort, freePorts, reserve } = await import('${source}')
    console.log('value', JSON.stringify(await ${expression}))
    process.stdin.resume()`
  const child = spawn(process.execPath, [...startOptions, '--input-type=module', '-e', program], {
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  onTestFinished(() => void child.kill('SIGKILL'))
  const [, json = ''] = await lineOf(child.stdout, /value (.*)/, 'The process')
  return { child, value: JSON.parse(json) as unknown }
}

test('processes that run at the same time get different ports, below those that the kernel chooses', async () => {
  // Without reservations, about 18 of these blocks would be drawn twice.
  const draw = 'Promise.all(Array.from({ length: 100 }, (_, nth) => (nth % 2 ? freePort() : freePorts())))'
  const processes = await Promise.all(Array.from({ length: 4 }, () => evaluate(draw)))
  const ports = processes.flatMap(({ value }) => value as number[]).flatMap((port) => [port, port + 1, port + 2])
  expect(new Set(ports).size).toBe(1_200)
  expect(Math.max(...ports)).toBeLessThan(32_768)
})

test('a reservation ends when its process is killed', async () => {
  const port = (await freePorts()) + 1 // no other test reserves a port inside this block
  const { child, value } = await evaluate(`reserve(${port})`)
  expect([value, await reserve(port)]).toEqual([true, false])
  child.kill('SIGKILL')
  await ended(child)
  expect(await reserve(port)).toBe(true)
})

test('a reservation does not keep its process alive', async () => {
  const { child } = await evaluate('freePort()')
  child.stdin.end()
  await ended(child)
  expect(child.exitCode).toBe(0)
})

test('a server can listen on a reserved port', async () => {
  const port = await freePorts()
  await using server = createServer().listen(port, '127.0.0.1')
  await once(server, 'listening')
  expect(server.address()).toMatchObject({ port })
})
