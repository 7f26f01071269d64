import type { SimulatedProcess } from '@verdict/runtime/simulated'
import { expect, test } from 'vitest'
import { encodeMessage } from '../src/core/leader/codec.ts'
import { type LogStore, type ReplicaId, startReplica } from '../src/index.ts'
import { DuplicateDetector } from '../src/replica/duplicate-detector.ts'
import { openSimulatedStore } from '../src/store/simulated-store.ts'
import { machine, Scene } from './scene.ts'

const id = 'n1' as ReplicaId

test('of two processes on copies of one store, the later one stops, once the other replies', () => {
  const [earlier, later] = [new DuplicateDetector(id, 1, 500), new DuplicateDetector(id, 2, 500)]
  expect(earlier.receive(earlier.probe)).toBeUndefined()
  const answer = earlier.receive(later.probe) ?? later.probe
  expect(() => later.receive(answer)).toThrow(/^Another process runs as n1, on a copy of its store/)
  const question = later.receive(earlier.probe) ?? earlier.probe
  expect(() => later.receive(earlier.receive(question) ?? question)).toThrow('Another process')
})

test('a replica sends itself probes all the time at first, and now and then later', () => {
  const twin = new DuplicateDetector(id, 1, 500)
  const probeTimes = Array.from({ length: 1_000 }, (_, tick) => twin.isDue(25) && (tick + 1) * 25).filter(Boolean)
  expect(probeTimes.slice(0, 20)).toEqual(Array.from({ length: 20 }, (_, at) => (at + 1) * 25))
  expect(probeTimes.slice(20)).toEqual([5_500, 10_500, 15_500, 20_500])
})

test('a late message of an earlier process stops no later one', async () => {
  const scene = new Scene(3, {}, (store) => Object.defineProperty(store, 'run', { value: 2 }))
  await scene.leader()
  const late = scene.simulation.process('late', (world) => {
    world.bus.publish(`raft.${id}.${id}`, encodeMessage(new DuplicateDetector(id, 1, 500).probe))
  })
  late.start()
  await scene.simulation.run({ untilMs: scene.simulation.nowMs + 1_000 })
  expect(scene.events.filter(({ kind }) => kind === 'failed')).toEqual([])
})

test('a copy that starts together with its store, as after a power cut, stops before an election ends', async () => {
  let runs = 0
  // A store on a real disk has a number for each run.
  const opened = (store: LogStore): LogStore => Object.defineProperty(store, 'run', { value: ++runs })
  const scene = new Scene(3, {}, opened)
  const { id: led } = await scene.leader()
  const copied = scene.members.find((member) => member !== led) ?? id
  const { processes } = scene.simulation
  const all = scene.members.map((member) => processes.get(member) as SimulatedProcess)
  for (const process of all) process.crash()
  const twin = scene.simulation.process('twin', async (world) => {
    const identity = { group: 'g', replica: copied, members: scene.members }
    await startReplica({
      store: opened(openSimulatedStore({ disk: world.disk, ...identity })),
      machine,
      world,
      subject: (from, to) => `raft.${from}.${to}`,
      onEvent: (event) => scene.events.push({ ...event, on: 'twin' }),
    })
  })
  twin.disk.restore((processes.get(copied) as SimulatedProcess).disk.snapshot())
  const before = scene.events.length
  for (const process of [...all, twin]) process.start()
  await scene.until(() => scene.events.slice(before).some(({ kind }) => kind === 'becameLeader'))
  const since = scene.events.slice(before).filter(({ kind }) => ['failed', 'electionStarted'].includes(kind))
  expect(since[0]).toMatchObject({ kind: 'failed', on: 'twin', error: { code: 'in-use' } })
  expect(since.filter(({ kind }) => kind === 'failed')).toHaveLength(1)
})
