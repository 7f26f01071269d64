/**
 * What many branches, and many transactions in doubt, cost a leader: one replica on a disk, in one process with
 * participants that only vote and acknowledge. `npm run bench -- branches --help`.
 */
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { setTimeout as pause } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import type { ParticipantName } from '@verdict/protocol'
import { median } from '../common/median.ts'
import { BenchGroup } from './bench-group.ts'
import { participantsNamed } from './voters.ts'

const usage = `npm run bench -- branches [--unsettled 200000] [--transactions 200] [--manner silent]

Commits transactions of 2, 8, 32 and 128 branches, one at a time, and prints the median time and CPU of each; then leaves so many
committed and not acknowledged by one participant, which is silent or gone, and prints what the leader costs the others meanwhile,
what the next leader does to begin with, and how fast the participant receives the outcomes when it is back.
`

const { values } = parseArgs({
  options: {
    unsettled: { type: 'string', default: '200000' },
    transactions: { type: 'string', default: '200' },
    manner: { type: 'string', default: 'silent' },
    help: { type: 'boolean', default: false },
  },
})

const sizes = [2, 8, 32, 128] as const
const inFlight = 256

if (values.help) process.stdout.write(usage)
else {
  await using group = new BenchGroup()
  await group.init()
  await group.lead()
  await measureSizes(group, Number(values.transactions))
  await measureDoubts(group, Number(values.unsettled))
}

async function measureSizes(group: BenchGroup, count: number): Promise<void> {
  const all = participantsNamed('p', Math.max(...sizes))
  await group.commit(all, 50, 1)
  for (const size of sizes) {
    const [cpu, readingMs] = [process.cpuUsage(), group.voters.readingMs]
    const times = await group.commit(all.slice(0, size), count, 1)
    const usedMs = (cpuMs(cpu) - (group.voters.readingMs - readingMs)) / count
    const [perBranch, took] = [usedMs / size, median(times)].map((ms) => ms.toFixed(3))
    console.log(
      `${size} branches: ${took} ms, CPU of all but the participants ${usedMs.toFixed(2)} ms, ${perBranch} ms a branch`,
    )
  }
}

async function measureDoubts(group: BenchGroup, count: number): Promise<void> {
  const [healthy, dead] = [participantsNamed('healthy', 2), participantsNamed('dead', 1)]
  const [sick] = dead
  const [well] = healthy
  if (sick === undefined || well === undefined) throw new Error('Broken invariant: names were made.')
  await report(group, 'with nothing in doubt', healthy)
  group.voters.manners.set(sick, values.manner === 'gone' ? 'gone' : 'silent')
  const before = memoryMiB()
  await group.commit([sick, well], count, inFlight)
  console.log(`${count} left in doubt; memory ${before} → ${memoryMiB()} MiB`)
  await report(group, 'while they are', healthy)
  await printOutcomeRate(group, sick, 10)

  await group.stop()
  const beganMs = performance.now()
  await group.lead()
  console.log(`the next leader leads after ${(performance.now() - beganMs).toFixed(0)} ms`)
  await report(group, 'while it takes them up', healthy)
  await printOutcomeRate(group, well, 10)
  await printOutcomeRate(group, sick, 10)

  group.voters.manners.set(sick, 'acknowledges')
  await report(group, 'once the participant is back', healthy)
  const backMs = performance.now()
  while (group.coordinator.status().unsettled > 0) await pause(200)
  console.log(`all settled ${((performance.now() - backMs) / 1_000).toFixed(1)} s later; memory ${memoryMiB()} MiB`)
}

/** What a commit of others costs. */
async function report(group: BenchGroup, when: string, participants: readonly ParticipantName[]): Promise<void> {
  const transactions = 2_000
  const delays = monitorEventLoopDelay({ resolution: 1 })
  delays.enable()
  const cpu = process.cpuUsage()
  const times = (await group.commit(participants, transactions, 8)).toSorted((a, b) => a - b)
  delays.disable()
  const beganMs = performance.now()
  const { unsettled } = group.coordinator.status()
  const statusMs = (performance.now() - beganMs).toFixed(1)
  const [p50, p99] = [0.5, 0.99].map((part) => times[Math.floor(part * times.length)]?.toFixed(2))
  console.log(
    `${when}: commit p50 ${p50} ms, p99 ${p99} ms, CPU ${(cpuMs(cpu) / transactions).toFixed(2)} ms, longest stop of the ` +
      `loop ${(delays.max / 1e6).toFixed(0)} ms; status in ${statusMs} ms reports ${unsettled} unsettled; memory ${memoryMiB()} MiB`,
  )
}

/** How many outcomes a participant is sent. */
async function printOutcomeRate(group: BenchGroup, participant: ParticipantName, seconds: number): Promise<void> {
  const before = group.voters.outcomeCounts.get(participant) ?? 0
  await pause(seconds * 1_000)
  const received = (group.voters.outcomeCounts.get(participant) ?? 0) - before
  console.log(`${participant} receives ${(received / seconds).toFixed(0)} outcomes a second`)
}

function cpuMs(since: NodeJS.CpuUsage): number {
  const { user, system } = process.cpuUsage(since)
  return (user + system) / 1_000
}

function memoryMiB(): number {
  return Math.round(process.memoryUsage().rss / 1024 / 1024)
}
