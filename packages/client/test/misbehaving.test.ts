import { type Answerer, answerSubject, encodePacket, participantName } from '@verdict/protocol'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { Recorded } from '../../../test/processes/telemetry/recorded.ts'
import { group, type Inventory, type Payments, ScriptedPeers } from './scripted-peers.ts'

const input = { account: 'ada', cents: 5 }
const payments = { kind: 'participant', participant: participantName('payments') } as const
type Client = Parameters<Parameters<ScriptedPeers['run']>[0]>[0]

const pay = (verdict: Client) => verdict.transaction((tx) => tx.on<Payments>('payments').debit(input))

let warnings: readonly string[]
beforeEach(() => {
  warnings = collectWarnings().messages
})
afterEach(() => vi.restoreAllMocks())

/** Replies with a message of a later version, or a damaged one. */
function sendUndecodable(
  peers: ScriptedPeers,
  { inbox, request }: ScriptedPeers['lastCall'],
  damage: 'version' | 'checksum',
  as: Answerer = payments,
): void {
  const bytes = encodePacket({ request, message: { type: 'failure', code: 'x', message: 'y' } })
  bytes.set([2], damage === 'version' ? 0 : bytes.length - 1)
  peers.groupProcess.world.bus.publish(answerSubject(inbox, as), bytes)
}

describe('a reply that cannot be read', () => {
  test('ends a call at once, and names its participant', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments', () => {
      sendUndecodable(peers, peers.lastCall, 'version')
      return 'silence'
    })
    const error = await peers.runToError(pay)
    expect(error).toMatchObject({
      code: 'transaction-aborted',
      reason: { code: 'unsupported-version', participant: 'payments', retryable: false },
      message: expect.stringContaining('payments answered, and the answer cannot be read'),
    })
    expect(peers.simulation.nowMs).toBeLessThan(1_000)
  })

  test('is requested again if it was damaged, and named if every one is', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments', () => {
      sendUndecodable(peers, peers.lastCall, 'checksum')
      return 'silence'
    })
    const error = await peers.runToError(pay)
    expect(peers.calls.length).toBeGreaterThan(1)
    expect(error).toMatchObject({ reason: { code: 'malformed-message', participant: 'payments', retryable: true } })
  })

  test('leaves in doubt what may be committed, and says why', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    peers.onAlone = () => {
      sendUndecodable(peers, peers.lastAlone, 'version')
      return 'silence'
    }
    const error = await peers.runToError(pay)
    expect(error).toMatchObject({
      code: 'in-doubt',
      message: expect.stringMatching(/payments answered, and the answer/),
    })
  })

  test('of the group leaves in doubt as well', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    peers.participant('inventory')
    peers.onCommit = () => {
      const requests = { inbox: peers.lastInbox, request: peers.lastRequest }
      sendUndecodable(peers, requests, 'version', { kind: 'replica', group, replica: 'n1' })
      return 'silence'
    }
    const error = await peers.runToError((verdict) =>
      verdict.transaction(async (tx) => {
        await tx.on<Payments>('payments').debit(input)
        await tx.on<Inventory>('inventory').reserve({ sku: 'tea' })
      }),
    )
    expect(error).toMatchObject({ code: 'in-doubt', message: expect.stringMatching(/n1 answered, and the answer/) })
  })

  test('is not given as the reason for a callback that takes too long', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments', (_, nth) => {
      if (nth > 0) return { value: 'done' }
      sendUndecodable(peers, peers.lastCall, 'checksum')
      return 'silence'
    })
    const error = await peers.runToError((verdict) =>
      verdict.transaction(async (tx) => {
        await tx.on<Payments>('payments').debit(input)
        await new Promise(() => undefined)
      }),
    )
    expect(error).toMatchObject({ reason: { code: 'budget-spent' } })
  })

  test('is counted with its sender, which is named once', async () => {
    using recorded = new Recorded()
    const peers = new ScriptedPeers()
    recorded.follow(peers.simulation)
    peers.participant('payments', (_, nth) => {
      if (nth > 2) return { value: 'done' }
      sendUndecodable(peers, peers.lastCall, 'checksum')
      return 'silence'
    })
    await peers.run(pay)
    const [point] = await recorded.points('verdict.messages.unusable')
    expect(point).toMatchObject({ value: 3, attributes: { 'verdict.sender': 'payments' } })
    expect(warnings).toEqual([expect.stringMatching(/^A reply from payments cannot be used: A packet was damaged/)])
  })
})
