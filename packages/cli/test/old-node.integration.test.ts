import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { expect, test } from 'vitest'

const main = join(import.meta.dirname, '..', 'src', 'main.ts')
const asOldNode = [
  '--import',
  "data:text/javascript,Object.defineProperty(process.versions, 'node', { value: '24.16.0' })",
]

test.each(['status', 'replica'])('%s reports the required Node version if Node is too old', (command) => {
  const args = ['--conditions=@verdict/source', ...asOldNode, main, command]
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' })
  const expected = 'verdict: Node >=26 is required, but this is Node 24.16.0.\n'
  expect({ status, stdout, stderr }).toEqual({ status: 1, stdout: '', stderr: expected })
})
