/** What a group costs that does nothing: three replicas and NATS. `npm run bench:rest -- --help`. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { startNats } from '../../../infra/servers/nats.ts'
import { startReplicas } from './coordinators.ts'
import { type Ran, watchProcesses } from './machine.ts'

const usage = `npm run bench:rest -- [--json] [--seconds 20] [--after 15]

Starts a group of three replicas and a NATS server, leaves them alone for a while (--after), and prints for each process what it took of
a core meanwhile, and its wake-ups per second. Linux only.
--json prints one JSON object a line instead.
`

const { values } = parseArgs({
  options: {
    json: { type: 'boolean', default: false },
    seconds: { type: 'string', default: '20' },
    after: { type: 'string', default: '15' },
    help: { type: 'boolean', default: false },
  },
})

if (values.help) process.stdout.write(usage)
else await bench(Number(values.seconds), Number(values.after))

async function bench(seconds: number, after: number): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'verdict-rest-'))
  await using nats = await startNats()
  const replicas = await startReplicas(nats, folder)
  try {
    await new Promise((resolve) => setTimeout(resolve, after * 1_000))
    const ran = await watchProcesses(replicas.pids, seconds)
    for (const [name, { cores, wakesPerSecond }] of ran) print(name, cores, wakesPerSecond)
    const sum = (of: keyof Ran): number => [...ran.values()].reduce((all, one) => all + one[of], 0)
    print('together', sum('cores'), sum('wakesPerSecond'))
  } finally {
    await replicas[Symbol.asyncDispose]()
    rmSync(folder, { recursive: true, force: true })
  }
}

function print(name: string, cores: number, wakesPerSecond: number): void {
  if (values.json) console.log(JSON.stringify({ process: name, cores, wakesPerSecond }))
  else
    console.log(
      `${name.padEnd(16)} ${cores.toFixed(4)} of a core  ${wakesPerSecond.toFixed(1).padStart(6)} wakes a second`,
    )
}
