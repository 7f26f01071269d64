import { participantName } from '@verdict/protocol'
import { expect, test } from 'vitest'
import { overviewPage } from '../src/console/overview-page.ts'
import { diagnose } from '../src/findings/diagnose.ts'
import { busySituation } from './busy-situation.ts'
import { FakeGroup } from './fake-group.ts'
import { id } from './samples.ts'

const deadlocks = {
  count: 1_200,
  ageMs: 61_000,
  cycle: [
    { id: id(1), participant: participantName('stock'), what: 'item' },
    { id: id(2), participant: participantName('payments'), what: '<b>\u001b[2J' },
  ],
}

const line =
  'Verdict has broken 1,200 deadlocks in the last 15 minutes. In the latest, 1 min ago, transactions waited for each other in stock (item), payments ('
const manual = 'docs/guides/isolation.md#deadlocks-across-services'

test('verdict status shows the recent deadlocks, and escapes the names of their tables', async () => {
  const group = (): FakeGroup => new FakeGroup({ leader: 'n1', reports: { n1: { deadlocks } } })
  const { out, code } = await group().run('status')
  expect([out.includes(line), out.includes(manual), out.includes('\u001b'), code]).toEqual([true, true, false, 0])
  expect(JSON.parse((await group().run('status', '--json')).out)).toMatchObject({ deadlocks })
})

test('the overview shows the recent deadlocks, which do not change the diagnosis', () => {
  const before = busySituation()
  const replicas = before.replicas.map((each) =>
    each.report ? { ...each, report: { ...each.report, deadlocks } } : each,
  )
  const { text } = overviewPage('main', { ...before, replicas }).main
  expect([text.includes(line), text.includes(manual), text.includes('(<b>')]).toEqual([true, true, false])
  expect(overviewPage('main', before).main.text).not.toContain(manual)
  expect(diagnose({ ...before, replicas })).toEqual(diagnose(before))
})
