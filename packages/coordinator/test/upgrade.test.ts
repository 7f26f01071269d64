import { describe, expect, test } from 'vitest'
import { firstFormat, formatOf, newestFormat } from '../src/core/machine/format.ts'
import { defaultSettings } from '../src/core/settings.ts'
import { LeaderHarness, on, ScriptedReplica, settled } from './leader-harness.ts'
import { group, id, owner } from './samples.ts'

const operators = { subject: on.operate(group, owner) }

test('raising the format to its current value needs no log entry', async () => {
  const harness = LeaderHarness.leading()
  const request = harness.request({ type: 'upgrade', to: newestFormat }, operators)
  await settled()
  expect(harness.answers(request)).toEqual([{ type: 'upgraded', format: newestFormat }])
  expect(harness.replica.proposed).toEqual([])
})

test('the format is not raised beyond what the leader reads', async () => {
  const harness = LeaderHarness.leading()
  const request = harness.request({ type: 'upgrade', to: newestFormat + 1 }, operators)
  await settled()
  expect(harness.answers(request)).toMatchObject([{ type: 'failure', code: 'unreadable-format' }])
  expect(harness.replica.proposed).toEqual([])
})

test('no client can raise the format on a subject that every client may use', async () => {
  const harness = LeaderHarness.leading()
  const request = harness.request({ type: 'upgrade', to: 1 })
  await settled()
  expect(harness.answers(request)).toMatchObject([{ type: 'failure', code: 'malformed-message' }])
})

test('the subject for operators refuses messages that are not commands', async () => {
  const harness = LeaderHarness.leading()
  const request = harness.request({ type: 'hello' }, operators)
  expect(harness.answers(request)).toMatchObject([{ type: 'failure', code: 'malformed-message' }])
})

describe('a group has the format that it was made with', () => {
  const older = (): ScriptedReplica => new ScriptedReplica(undefined, firstFormat)

  test('before anything else is recorded', () => {
    const scripted = older()
    scripted.held = true
    const harness = LeaderHarness.leading({}, undefined, scripted)
    harness.order(id(1, { mark: 'kept' }), { kind: 'abort', by: 'alice', because: 'it is not needed' })
    expect(harness.replica.proposed).toMatchObject([{ kind: 'upgrade', to: newestFormat }, { kind: 'decide' }])
    scripted.release()
    expect(formatOf(harness.replica.space)).toBe(newestFormat)
  })

  test('though the log had no room for that at first', async () => {
    const scripted = older()
    scripted.refusal = new Error('overloaded')
    const harness = LeaderHarness.leading({}, undefined, scripted)
    await settled()
    scripted.refusal = undefined
    await harness.clock.pass(defaultSettings.resendMs)
    expect(formatOf(harness.replica.space)).toBe(newestFormat)
  })

  test('or the first format until it is raised, if 0.1.0 made it', async () => {
    const harness = LeaderHarness.leading({ format: firstFormat })
    await harness.clock.pass(60_000)
    expect(formatOf(harness.replica.space)).toBe(firstFormat)
    const request = harness.request({ type: 'upgrade', to: newestFormat }, operators)
    await settled()
    expect(harness.answers(request)).toEqual([{ type: 'upgraded', format: newestFormat }])
  })
})
