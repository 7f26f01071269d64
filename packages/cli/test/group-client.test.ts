import { GroupClient, type GroupReply } from '@verdict/admin'
import {
  type Answer,
  answerSubject,
  decodePacket,
  type Epoch,
  encodePacket,
  type GroupId,
  groupId,
  groupName,
  makeIncarnation,
  namespace,
  ownerName,
  transactionId,
} from '@verdict/protocol'
import { Simulation } from '@verdict/runtime/simulated'
import { beforeEach, describe, expect, test } from 'vitest'

const group: GroupId = groupId(groupName('main'), makeIncarnation(new Uint8Array(8)))
const welcome: Answer = {
  type: 'welcome',
  group,
  replicas: ['n1'],
  epoch: 1 as Epoch,
  horizon: 0 as Epoch,
  retentionMs: 3_600_000,
}
const looked: Answer = {
  type: 'looked',
  epoch: 1 as Epoch,
  found: [{ kind: 'none', id: transactionId(`${group}_aaaaaaa_checkout_k${'a'.repeat(20)}`) }],
}

describe('the client', () => {
  let simulation: Simulation
  let requests: number
  /** The reply to each request, and its sender. The last one is repeated. */
  let script: ({ readonly by: string; readonly message: Answer } | undefined)[]

  beforeEach(() => {
    simulation = new Simulation({ seed: 1 })
    requests = 0
    const serve = simulation.process('replica')
    serve.start()
    serve.world.bus.subscribe('verdict.v1.hello.main.*', ({ payload, replyTo }) => {
      const answer = script[Math.min(requests, script.length - 1)]
      requests += 1
      if (answer === undefined || replyTo === undefined) return
      const subject = answerSubject(replyTo, { kind: 'replica', group, replica: answer.by })
      serve.world.bus.publish(
        subject,
        encodePacket({ request: decodePacket(payload).request, message: answer.message }),
      )
    })
  })

  async function sendHello(): Promise<GroupReply<'welcome'> | undefined | Error> {
    let result: { readonly answered: GroupReply<'welcome'> | undefined | Error } | undefined
    const main = simulation.process('tool', async (world) => {
      const client = new GroupClient(world, namespace(), ownerName('cli'), 2000)
      const question = {
        subject: client.subjects.hello(groupName('main'), client.owner),
        message: { type: 'hello' },
        answer: 'welcome',
        from: ({ replica }: { replica: string }) => replica === 'n1',
      } as const
      result = { answered: await client.request(question).catch((error: Error) => error) }
    })
    main.start()
    await simulation.runUntil(() => result !== undefined, { withinMs: 5000 })
    return result?.answered
  }

  test('repeats a request until there is a reply', async () => {
    script = [undefined, undefined, { by: 'n1', message: welcome }]
    expect(await sendHello()).toMatchObject({ by: { replica: 'n1' }, message: { replicas: ['n1'] } })
    expect(requests).toBe(3)
  })

  test('gives up after the time-out', async () => {
    script = [undefined]
    expect(await sendHello()).toBeUndefined()
    expect(simulation.nowMs).toBeGreaterThanOrEqual(2000)
  })

  test('ignores replies of other replicas', async () => {
    script = [{ by: 'n9', message: welcome }]
    expect(await sendHello()).toBeUndefined()
  })

  test('ignores replies of another type', async () => {
    script = [
      { by: 'n1', message: looked },
      { by: 'n1', message: welcome },
    ]
    expect(await sendHello()).toMatchObject({ message: { type: 'welcome' } })
  })

  test('names a replica whose reply cannot be read', async () => {
    script = [{ by: 'n1', message: { ...welcome, replicas: [] } }]
    expect(await sendHello()).toMatchObject({
      exitCode: 1,
      message: expect.stringMatching(/^n1 answered, and the answer cannot be read: .*replicas/),
    })
  })

  test('reports that the replica could not read its request', async () => {
    script = [{ by: 'n1', message: { type: 'failure', code: 'malformed-message', message: 'No such thing.' } }]
    expect(await sendHello()).toMatchObject({ exitCode: 1, message: 'n1 answered: No such thing.' })
  })
})
