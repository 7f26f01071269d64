/**
 * Locks and settings: three replicas as processes on one machine, durable, and a client in this process. Beside them
 * etcd with three members, when it is on PATH. `npm run bench -- coordination --help`.
 */
import { spawn } from 'node:child_process'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import type { Verdict } from '@verdict/client'
import { ended, Guard, lineOf } from '../../../../infra/servers/process.ts'
import { startClient } from '../common/client.ts'
import { startCoordinators } from '../common/coordinators.ts'
import { Etcd, etcdProgram } from '../common/etcd.ts'
import { connectEtcd } from '../common/etcd-client.ts'

const usage = `npm run bench -- coordination [--json] [--seconds 3] [--kills 20] [--plain-nats]

Prints how long one change of a setting takes, and how many a second get through with 64 in flight; how long it takes
to hand a lock over with 100 waiting; and until the next one has it after its holder was killed as \`kill -9\` does, with
releaseWhen: 'disconnected'. Where etcd is on PATH, its puts by grpc-js stand beside the settings.
Verdict runs as three processes of verdict server.
--plain-nats runs three replicas on one NATS server without TLS instead, which is also the set-up with NATS_URL and without nats-server.
--json prints one JSON object a line instead.
`

const { values } = parseArgs({
  options: {
    json: { type: 'boolean', default: false },
    seconds: { type: 'string', default: '3' },
    kills: { type: 'string', default: '20' },
    'plain-nats': { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})

const warmUpMs = 2_000
const inFlight = 64
const waiting = 100

if (values.help) process.stdout.write(usage)
else await bench(Number(values.seconds) * 1_000, Number(values.kills))

async function bench(measureMs: number, kills: number): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const { path: folder } = stack.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-coordination-')))
  const coordinators = await startCoordinators(stack, folder, values['plain-nats'])
  const servers = await coordinators.cluster.addressFor('bench')
  const verdict = stack.use(await startClient({ servers }))
  const set = (nth: number): Promise<unknown> => verdict.setting<number>(`s${nth % inFlight}`).set(nth)
  await repeat(set, inFlight, warmUpMs)
  printTimes('set, one in flight', await repeat(set, 1, measureMs))
  printRate(`set, ${inFlight} in flight`, await repeat(set, inFlight, measureMs), measureMs)
  await repeat(async () => (await verdict.lock('warm-up')).release(), 1, warmUpMs)
  printTimes(`hand-over, ${waiting} waiting`, await handOver(verdict))
  printTimes("next holder after kill -9, 'disconnected'", await killHolders(verdict, servers, kills))
  await besideEtcd(folder, measureMs)
}

/** Does something again and again, so many at a time. Returns how long each took. */
async function repeat(
  work: (nth: number) => Promise<unknown>,
  lanes: number,
  forMs: number,
): Promise<readonly number[]> {
  const endsAtMs = performance.now() + forMs
  const tookMs: number[] = []
  let made = 0
  const lane = async (): Promise<void> => {
    while (performance.now() < endsAtMs) {
      const begunMs = performance.now()
      made += 1
      await work(made)
      tookMs.push(performance.now() - begunMs)
    }
  }
  await Promise.all(Array.from({ length: lanes }, lane))
  return tookMs
}

async function handOver(verdict: Verdict): Promise<readonly number[]> {
  const first = await verdict.lock('queue')
  const tookMs: number[] = []
  let releasedMs = 0
  const others = Array.from({ length: waiting }, async () => {
    const lease = await verdict.lock('queue', { waitMs: 600_000 })
    tookMs.push(performance.now() - releasedMs)
    releasedMs = performance.now()
    await lease.release()
  })
  await new Promise((resolve) => setTimeout(resolve, 1_000))
  releasedMs = performance.now()
  await first.release()
  await Promise.all(others)
  return tookMs
}

/** Kills processes that hold a lock for which this one waits. */
async function killHolders(verdict: Verdict, servers: string, kills: number): Promise<readonly number[]> {
  const tookMs: number[] = []
  const program = join(import.meta.dirname, 'lock-holder.ts')
  const guard = new Guard('KILL')
  for (let kill = 0; kill < kills; kill += 1) {
    const holder = spawn(process.execPath, ['--conditions=@verdict/source', program], {
      env: { ...process.env, VERDICT_NATS_URL: servers },
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    guard.watch(holder)
    await lineOf(holder.stdout, /holding/, 'the holder of the lock')
    const next = verdict.lock('killed', { waitMs: 60_000 })
    await new Promise((resolve) => setTimeout(resolve, 500 + 500 * Math.random()))
    const killedMs = performance.now()
    holder.kill('SIGKILL')
    await ended(holder)
    const lease = await next
    tookMs.push(performance.now() - killedMs)
    await lease.release()
  }
  guard.release()
  return tookMs
}

async function besideEtcd(folder: string, measureMs: number): Promise<void> {
  const program = etcdProgram()
  if (program === undefined) {
    console.error('bench: no etcd on PATH (Debian: etcd-server); there is nothing to compare with')
    return
  }
  const etcd = await Etcd.start(program, folder)
  try {
    const put = await connectEtcd('grpc-js', await etcd.leaderUrl(), 16)
    const write = (nth: number): Promise<boolean> =>
      new Promise((resolve) => put(Buffer.from(`s${nth % inFlight}`), Buffer.from(String(nth)), resolve))
    await repeat(write, inFlight, warmUpMs)
    printTimes('etcd: put, one in flight', await repeat(write, 1, measureMs))
    printRate(`etcd: put, ${inFlight} in flight`, await repeat(write, inFlight, measureMs), measureMs)
  } finally {
    await etcd.stop()
  }
}

function at(percentile: number, tookMs: readonly number[]): number {
  const sorted = tookMs.toSorted((one, other) => one - other)
  return sorted[Math.ceil((percentile / 100) * sorted.length) - 1] ?? Number.NaN
}

function printTimes(what: string, tookMs: readonly number[]): void {
  const [p50Ms, p99Ms] = [at(50, tookMs), at(99, tookMs)]
  if (values.json) console.log(JSON.stringify({ what, count: tookMs.length, p50Ms, p99Ms }))
  else console.log(`${what.padEnd(44)} p50 ${p50Ms.toFixed(2).padStart(8)} ms   p99 ${p99Ms.toFixed(2).padStart(8)} ms`)
}

function printRate(what: string, tookMs: readonly number[], measureMs: number): void {
  const perSecond = tookMs.length / (measureMs / 1_000)
  if (values.json) console.log(JSON.stringify({ what, perSecond }))
  else console.log(`${what.padEnd(44)} ${perSecond.toFixed(0).padStart(7)} a second`)
}
