import { expect, test } from 'vitest'
import { runChainHistory, runHttpHistory } from './chains/chain-history.ts'
import { runDeadlockHistory } from './deadlocks/deadlock-history.ts'
import { runHistory } from './history.ts'
import type { Overrides } from './history-config.ts'
import { readMessage } from './read-message.ts'
import { runSnapshotHistory } from './snapshots/snapshot-history.ts'
import type { System } from './system.ts'

const interactive: Overrides = [
  ['oneShots', 0],
  ['lone', 0],
  ['applied', 0],
]

test.each([
  ['transactions', runHistory, 12, interactive],
  ['call chains', runChainHistory, 10, []],
  ['HTTP requests', runHttpHistory, 10, []],
  ['deadlocks', runDeadlockHistory, 12, []],
  ['snapshots', runSnapshotHistory, 5, []],
] as const)('histories of %s keep every promise on the short path', async (_, run, seeds, given) => {
  const sent = new Set<string | undefined>()
  const observe = ({ simulation: { network } }: System): void => {
    network.observe((departing) => void sent.add(readMessage(departing)?.type))
  }
  for (let seed = 1; seed <= seeds; seed += 1) await run(seed, { given: [...given, ['shortPath', 0.8]], observe })
  expect([...sent]).toEqual(expect.arrayContaining(['seal', 'applied']))
})

test.each([
  ['one participant has lost a commit whose row another one has deleted', 773_393_114, 'other-branch-prepared'],
  ['an outcome arrives again after the original group has let its row be deleted', 605_616_075, 'effects-lost'],
])('a history with a restored group keeps every promise if %s', async (_, seed, hazard) => {
  const hazards = new Set<string>()
  const observe = (system: System): void => {
    system.onEvent((_replica, event) => {
      if (event.kind === 'hazard') hazards.add(event.hazard.kind)
    })
  }
  const given: Overrides = [
    ['shortPath', 0.8],
    ['backupsPerSecond', 2],
  ]
  await runHistory(seed, { given, observe })
  expect(hazards).toContain(hazard)
})
