// Plays a scenario in all three runs at the same time. Its argument is a `Plan` as JSON.

import { type Run, runs } from './comparison.ts'
import type { Plan } from './plan.ts'
import { finish, startStage } from './stage.ts'

const plan = JSON.parse(process.argv[2] ?? '') as Plan
await using servers = new AsyncDisposableStack()
const stage = await startStage(plan, runs, servers)

const ends = await Promise.allSettled(runs.map(play))
for (const end of ends) if (end.status === 'rejected') throw end.reason
await stage.expectNothingPrepared()

async function play(run: Run): Promise<void> {
  await using called = plan.role === 'called' ? stage.spawnTask('serve', run) : undefined
  const line = await called?.line(/^serving /)
  await finish(stage.spawnTask('play', run, line && JSON.parse(line.slice('serving '.length))))
}
