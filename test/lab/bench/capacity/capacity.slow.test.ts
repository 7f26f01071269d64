import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { canRunServers } from '../../../../infra/servers/cluster.ts'
import { root } from '../common/checkout.ts'

const command = 'run --silent lab -- bench capacity --sources --hour 5 --in-flight 32 --rounds 1 --warm-up 500'

test.runIf(process.platform === 'linux' && canRunServers())(
  'a group with the records of an hour passes its audits, deletes old records and survives a kill',
  async () => {
    const { stdout: output } = await promisify(execFile)('npm', command.split(' '), { cwd: root })
    expect(output).toMatch(/^verdict( +[\d.]+){13}$/m)
    expect(output).toMatch(/^verdict began with 17950 records in \d+ MiB, and has deleted [1-9]\d* of them/m)
    expect(output).toMatch(/^verdict pauses for \d+ ms/m)
  },
)
