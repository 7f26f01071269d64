/**
 * Kills replicas under load for as long as wanted, and holds what was acknowledged against what is there:
 * `npm run lab -- endurance:raft`.
 */
import { isDeepStrictEqual, parseArgs } from 'node:util'
import { audit, flawless } from '../processes/raft/audit.ts'
import { crashReplicas } from '../processes/raft/crashes.ts'
import { Group } from '../processes/raft/group.ts'
import { Load } from '../processes/raft/load.ts'

const usage = `npm run lab -- endurance:raft [--seconds 120] [--lanes 64] [--consensus paxos]

Runs three replicas as processes, with so many proposals in flight, and kills leaders, followers and two at once with kill -9, again and
again. Then reads the ledgers of all three: what was acknowledged is there, once, and the three are the same.
`
/** Keeps so little of the log that a replica needs a state image after a downtime. */
const settings = { retainedEntries: 500, entriesInMemory: 128 }

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '120' },
    lanes: { type: 'string', default: '64' },
    consensus: { type: 'string', default: 'raft' },
    help: { type: 'boolean', default: false },
  },
})
if (values.help) process.stdout.write(usage)
else process.exitCode = (await endure(Number(values.seconds) * 1_000, Number(values.lanes))) ? 0 : 1

async function endure(durationMs: number, lanes: number): Promise<boolean> {
  const { consensus } = values
  if (consensus !== 'raft' && consensus !== 'paxos') throw new Error(`--consensus is raft or paxos, not ${consensus}.`)
  await using group = await Group.start({ machine: 'ledger', settings, consensus })
  const load = new Load(group.bus, 'endurance')
  load.start(lanes)
  const { leaders, followers, pairs } = await crashReplicas(group, load, durationMs)
  await load.stop()
  const found = await audit(group, load)
  const { acknowledged, sent } = load
  console.log(`killed: ${leaders} leaders, ${followers} followers, ${pairs} pairs of a leader and a follower`)
  console.log(`proposed: ${sent.size}, of which ${acknowledged.size} were acknowledged`)
  console.log(
    `lost: ${found.lost.length}, applied twice: ${found.twice.length}, strange: ${found.strange.length}, ` +
      `replicas that differ: ${found.differing.length}`,
  )
  const isFlawless = isDeepStrictEqual(found, flawless)
  if (!isFlawless) console.log(JSON.stringify(found))
  return isFlawless
}
