import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect, type Verdict } from '@verdict/client'
import { defineParticipant, type ParticipantEvent, type Serving } from '@verdict/participant'
import { memoryResource } from '@verdict/testing'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { z } from 'zod'
import { type NatsServer, startNats } from '../../../infra/servers/nats.ts'
import { replicaInGroup } from '../../../infra/servers/verdict.ts'
import { verdict } from '../../../packages/cli/test/replica/replica.ts'

const folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-nats-lost-'))
const resources = new AsyncDisposableStack()
const add = { input: z.object({}), run: () => 1 }
const define = (name: string) => defineParticipant({ name, resource: memoryResource(), operations: { add } })
const [north, south] = [define('north'), define('south')]
const events: ParticipantEvent[] = []

let nats: NatsServer
let client: Verdict
let serving: Serving

beforeAll(async () => {
  const group = join(folder.path, 'group')
  await verdict('group', 'init', '--name', 'main', '--replicas', 'n1', '--folder', group)
  nats = resources.use(await startNats())
  await resources.use(replicaInGroup(group, 'n1', { VERDICT_NATS_URL: nats.url })).start()
  const common = { servers: nats.url, settings: { drainMs: 10 } }
  serving = resources.use(await north.serve({ ...common, onEvent: (event) => events.push(event) }))
  resources.use(await south.serve(common))
  client = resources.use(await connect({ servers: nats.url, owner: 'test' }))
})

afterAll(async () => {
  await resources.disposeAsync()
  folder.remove()
})

test('a NATS outage during a transaction is named in the error, and reported by the services', async ({ skip }) => {
  skip(!nats.owned, 'NATS_URL names a server that is not ours to kill')
  const both = (between: () => Promise<void>, budgetMs: number) =>
    client.transaction(
      async (tx) => {
        await tx.on<typeof north>('north').add({})
        await between()
        await tx.on<typeof south>('south').add({})
      },
      { budgetMs },
    )
  const lost = `The connection to NATS at ${nats.url} is lost. Check that a server is running there.`
  const aborted: unknown = await both(() => nats.kill(), 2_000).catch((error: unknown) => error)
  const ending = (link: string) => expect.stringMatching(`was spent before south.add answered\\. ${lost}${link}$`)
  expect(aborted).toMatchObject({
    message: ending(' \\(See \\S+\\) \\[aborted \\(budget-spent\\), transaction \\S+\\]'),
    reason: { message: ending('') },
  })
  await expect(client.look(client.newId(), { budgetMs: 100 })).rejects.toThrow(lost)
  expect(events).toContainEqual(expect.objectContaining({ kind: 'failed', what: 'the connection to NATS' }))
  await nats.restart()
  expect(await both(async () => {}, 60_000)).toMatchObject({ outcome: 'committed' })
})

test('an instance and a client are ready while they are connected', async ({ skip }) => {
  skip(!nats.owned, 'NATS_URL names a server that is not ours to kill')
  const ready = () => [serving.isReady, client.isReady]
  expect(ready()).toEqual([true, true])
  await nats.kill()
  await expect.poll(ready).toEqual([false, false])
  await nats.restart()
  await expect.poll(ready).toEqual([true, true])
})
