import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { startOptions } from '../../../infra/servers/process.ts'

test('the crash kit answers a request to a declared service with its stand-in, and reports no use of the network', async () => {
  const program = join(import.meta.dirname, 'http-stand-ins.ts')
  const { stdout } = await promisify(execFile)(process.execPath, [...startOptions, program])
  expect(JSON.parse(stdout)).toEqual({
    faults: [],
    points: [
      'crash in the operation, before call 1 (ledger.(http))',
      'crash in the operation, after call 1 (ledger.(http))',
      'ledger refuses its call',
    ],
    bodies: ['{"id":"é"}'],
    networkRequests: 0,
  })
})
