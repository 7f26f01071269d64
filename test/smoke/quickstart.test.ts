import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { listExamples } from '../../infra/examples/example.ts'
import { root } from '../processes/readme/program.ts'

const read = (path: string): string => readFileSync(join(root, path), 'utf8')
const page = read('docs/start/quickstart.md')
const launch = (name: string) => promisify(execFile)(process.execPath, ['infra/examples/main.ts', name], { cwd: root })

test.each(['stock.ts', 'orders.ts'])('the quickstart shows %s of the example', (file) => {
  expect(page).toContain(`\`\`\`ts\n// ${file}\n${read(`examples/quickstart/${file}`)}\`\`\``)
})

test.each(['stock', 'orders'])('the quickstart creates the tables of %s as the example does', (name) => {
  expect(page).toContain(`\\connect ${name}\n${read(`examples/quickstart/${name}.sql`)}`)
})

test('the quickstart example sells one mug, and rolls back the order for a second one', async () => {
  const { stdout } = await launch('quickstart')
  expect(stdout.match(/^Mugs in stock.*/gm)).toEqual([
    'Mugs in stock: 1. Orders: 0.',
    'Mugs in stock: 0. Orders: 1.',
    'Mugs in stock: 0. Orders: 1.',
  ])
  for (const [status, body] of [
    [201, '{"id":1,"sku":"mug"}'],
    [409, '{"code":"http-409","message":"The request was refused."}'],
  ]) {
    expect(stdout).toContain(`POST /orders: ${status} ${body}\n`)
    expect(page).toContain(`\n${body}\n`)
  }
})

test('`npm run example` lists the examples if the name is unknown', async () => {
  const names = [...listExamples().keys()]
  expect(names).toEqual([
    'bank',
    'call-chain',
    'counter',
    'express-and-nestjs',
    'locks',
    'nestjs',
    'outbox',
    'payout',
    'prisma',
    'quickstart',
    'several-databases',
    'typed-operations',
  ])
  await expect(launch('shop')).rejects.toMatchObject({ code: 2, stderr: expect.stringMatching(names.join('[^]*')) })
})
