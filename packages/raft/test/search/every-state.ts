/**
 * Visits every state of a small group, with Raft and with Paxos: `npm run lab -- model:raft`, or of one:
 * `npm run lab -- model:raft paxos`.
 */
import { paxos } from '../../src/core/paxos/paxos.ts'
import { raft } from '../../src/core/raft/step.ts'
import { searchStates } from './search.ts'

const [wanted] = process.argv.slice(2)
for (const consensus of [paxos, raft].filter(({ name }) => wanted === undefined || name === wanted)) {
  const startedMs = performance.now()
  const found = searchStates(consensus, { candidates: ['n1', 'n2'], commands: 1, maxStates: 1_000_000 })
  const seconds = ((performance.now() - startedMs) / 1_000).toFixed(0)
  console.log(`${consensus.name}: ${found.states} states, ${found.committed} entries committed, ${seconds} s`)
  for (const line of found.counterexample ?? []) console.log(`  ${line}`)
  if (found.counterexample !== undefined) process.exitCode = 1
}
