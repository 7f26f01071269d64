import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { startOptions } from '../../../infra/servers/process.ts'

const crashes = ['before', 'after'].map((side) => `crash in the operation, ${side} call 1 (ledger.(http))`)

test.each([
  { kit: 'crashTest', points: ['ledger refuses its call'] },
  { kit: 'crashAtEveryPoint', points: [...crashes, 'ledger refuses its call'] },
])(
  '$kit answers a request to a declared service with its stand-in, and reports no use of the network',
  async ({ kit, points }) => {
    const program = join(import.meta.dirname, 'http-stand-ins.ts')
    const { stdout } = await promisify(execFile)(process.execPath, [...startOptions, program, kit])
    expect(JSON.parse(stdout)).toEqual({
      faults: [],
      missing: [expect.stringContaining("standIns: { 'ledger': { 'POST /entries': () => … } }")],
      points,
      bodies: ['{"id":"é"}'],
      networkRequests: 0,
    })
  },
)
