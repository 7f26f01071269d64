import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { startOptions } from '../../../infra/servers/process.ts'
import { killLeaders } from '../../lab/chaos/leader-kills.ts'

const chaos = join(import.meta.dirname, '..', '..', 'lab', 'chaos', 'chaos.ts')
const kills = 3
const setUps = [
  { name: 'servers', isPlainNats: false },
  { name: 'plain replicas', isPlainNats: true },
]

test.for(setUps)(
  'a commit continues at the next leader if the leader dies, without an abort, a doubt or a second execution ($name)',
  async ({ isPlainNats }) => {
    const seen = await killLeaders(kills, () => undefined, { clients: 1, paceMs: 400, isPlainNats })
    expect(seen).toMatchObject({ kills, aborted: 0, doubts: 0, executedAgain: 0, open: [], balanced: true })
    expect(seen.inFlight).toBeGreaterThan(0)
    expect(seen.committed).toBeGreaterThan(0)
    expect(seen.committedOnShortPath).toBeGreaterThan(0)
  },
)

test.for(setUps)(
  'the audit confirms that random faults neither create nor lose money ($name)',
  async ({ isPlainNats }) => {
    const args = [...startOptions, chaos, '--calls', '0.2', '--seed', '1', '--lanes', '2']
    if (isPlainNats) args.push('--plain-nats')
    const { stdout } = await promisify(execFile)(process.execPath, args)
    expect(stdout).toMatch(/✓ every snapshot showed the whole total \([1-9]\d* snapshots\)/)
    expect(stdout).toMatch(/Snapshots: \d+ read the total, [1-9]\d* of them in the time of the faults/)
    expect(stdout).toContain('The books balance.')
    expect(stdout).toContain('CHAOS SURVIVED.')
  },
)
