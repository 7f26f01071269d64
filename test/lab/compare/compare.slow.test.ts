import { expect, test } from 'vitest'
import { runComparison } from './commands.ts'
import { readFigures } from './figures.ts'

const figures = readFigures()
const quick = [...figures.keys()].filter((command) => /^(steady|takeover)/.test(command))

test('figures.json has comparisons that are quick to repeat', () => {
  expect(quick.length).toBeGreaterThan(3)
})

test.each(quick)('figures.json has the present figures of "%s": npm run lab -- compare --write', async (command) => {
  expect(await runComparison(command)).toEqual(figures.get(command))
})

test('Paxos goes on where a single replica reaches the others, and lacks entries', async () => {
  expect((await runComparison('hub --seeds 3')).paxos).toMatch(/^3 of 3/)
})

test('an unknown comparison is refused by name', async () => {
  await expect(runComparison('speed')).rejects.toThrow('There is no comparison speed: expected lines, states, hub')
})
