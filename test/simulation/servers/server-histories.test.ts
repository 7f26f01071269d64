import { expect, test } from 'vitest'
import { runChainHistory, runHttpHistory } from '../chains/chain-history.ts'
import { runHistory } from '../history.ts'
import { runSnapshotHistory } from '../snapshots/snapshot-history.ts'

test.each([
  ['transactions', runHistory],
  ['call chains with HTTP requests', runHttpHistory],
  ['snapshots', runSnapshotHistory],
])('histories of %s keep every promise with three servers whose links break', async (_, run) => {
  let committed = 0
  for (const seed of [1, 2, 3]) committed += (await run(seed, { given: [['servers', 3]] })).committed
  expect(committed).toBeGreaterThan(0)
})

test('a history may give up a running client whose connection is reset while it reaches no server', async () => {
  const history = runChainHistory(704416591, { given: [['servers', 3]] })
  await expect(history).resolves.toHaveProperty('committed')
})
