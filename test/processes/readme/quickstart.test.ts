import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { listExamples } from '../../../infra/examples/example.ts'
import { root } from './program.ts'

const read = (path: string): string => readFileSync(join(root, path), 'utf8')
const page = read('docs/start/quickstart.md')
const launch = (name: string) => promisify(execFile)(process.execPath, ['infra/examples/main.ts', name], { cwd: root })

test.each(['payments.ts', 'inventory.ts', 'checkout.ts'])('the quickstart shows %s of the example', (file) => {
  expect(page).toContain(`\`\`\`ts\n// ${file}\n${read(`examples/quickstart/${file}`)}\`\`\``)
})

test.each(['payments', 'checkout'])('the quickstart creates the tables of %s as the example does', (name) => {
  expect(page).toContain(`\\connect ${name}\n${read(`examples/quickstart/${name}.sql`)}`)
})

test('the locks example uses the inventory service of the quickstart', () => {
  expect(read('examples/locks/inventory.ts')).toBe(read('examples/quickstart/inventory.ts'))
})

test('the quickstart example sells one mug, and rolls back a sale that the customer cannot pay for', async () => {
  const { stdout } = await launch('quickstart')
  expect(stdout.match(/^Mugs in stock.*/gm)).toEqual([
    "Mugs in stock: 10. Anna's cents: 1000. Orders: 0.",
    "Mugs in stock: 9. Anna's cents: 100. Orders: 1.",
    "Mugs in stock: 9. Anna's cents: 100. Orders: 1.",
  ])
  for (const line of ['{ order: 1, left: 9 }', 'Nothing was sold: Account anna cannot pay 900 cents.']) {
    expect(stdout).toContain(`checkout.ts: ${line}\n`)
    expect(page).toContain(`\n${line}\n`)
  }
})

test('`npm run example` lists the examples if the name is unknown', async () => {
  const names = [...listExamples().keys()]
  expect(names).toEqual(['call-chain', 'express-and-nestjs', 'locks', 'outbox', 'quickstart'])
  await expect(launch('shop')).rejects.toMatchObject({ code: 2, stderr: expect.stringMatching(names.join('[^]*')) })
})
