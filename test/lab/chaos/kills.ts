/**
 * Kills the leader again and again under load, and counts what that cost its clients: `npm run lab -- kills --help`.
 */
import { parseArgs } from 'node:util'
import { median } from '../bench/common/median.ts'
import { killLeaders } from './leader-kills.ts'

const usage = `npm run lab -- kills [--kills 100] [--plain-nats]

Kills the leading coordinator so often, with kill -9, while 24 transfers are in flight. A client whose commit reached the dying leader goes on
at the next one: nothing is aborted, nothing is in doubt, no operation runs twice. Prints the pauses; exit code 1 if anything else was seen.

The leader is a verdict server, so its NATS server ends with it. With --plain-nats it is a plain replica, and all NATS servers keep running.
`

const { values } = parseArgs({
  options: {
    kills: { type: 'string', default: '100' },
    'plain-nats': { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})
if (values.help) process.stdout.write(usage)
else process.exitCode = (await demonstrate(Number(values.kills))) ? 0 : 1

async function demonstrate(kills: number): Promise<boolean> {
  console.log('Starting three coordinators, two PostgreSQL servers, three participants and three clients …')
  const onKill = (kill: number, pauseMs: number): void => {
    if (kill % 10 === 0) console.log(`${kill} leaders killed; the last pause without a commit: ${pauseMs} ms`)
  }
  const seen = await killLeaders(kills, onKill, { isPlainNats: values['plain-nats'] })
  const pauses = seen.pausesMs.toSorted((a, b) => a - b)
  console.log(`${seen.kills} leaders killed, with ${seen.inFlight} transfers in flight altogether`)
  console.log(`committed ${seen.committed}, aborted ${seen.aborted}, in doubt ${seen.doubts}`)
  console.log(`committed on the short path: ${seen.committedOnShortPath}`)
  for (const why of seen.aborts) console.log(`aborted: ${why}`)
  console.log(`operations that ran more than once: ${seen.executedAgain}`)
  console.log(`pause without a commit: median ${median(pauses)} ms, longest ${pauses.at(-1)} ms`)
  for (const open of seen.open) console.log(`not settled: ${open}`)
  console.log(seen.audit.trimEnd())
  return seen.isFlawless
}
