/** What an idle group costs: three replicas and NATS. `npm run bench -- idle --help`. */
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { startCoordinators } from '../common/coordinators.ts'
import { type Ran, watchProcesses } from '../common/machine.ts'

const usage = `npm run bench -- idle [--json] [--seconds 20] [--after 15] [--plain-nats]

Starts three processes of verdict server, leaves them alone for a while (--after), and prints for each process what it took of
a core meanwhile, and its wake-ups per second. Linux only.
--plain-nats runs three replicas on one NATS server without TLS instead, which is also the set-up with NATS_URL and without nats-server.
--json prints one JSON object a line instead.
`

const { values } = parseArgs({
  options: {
    json: { type: 'boolean', default: false },
    seconds: { type: 'string', default: '20' },
    after: { type: 'string', default: '15' },
    'plain-nats': { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})

if (values.help) process.stdout.write(usage)
else await bench(Number(values.seconds), Number(values.after))

async function bench(seconds: number, after: number): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const { path: folder } = stack.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-idle-')))
  const { pids } = await startCoordinators(stack, folder, values['plain-nats'])
  await new Promise((resolve) => setTimeout(resolve, after * 1_000))
  const ran = await watchProcesses(pids, seconds)
  for (const [name, { cores, wakesPerSecond }] of ran) print(name, cores, wakesPerSecond)
  const sum = (of: keyof Ran): number => [...ran.values()].reduce((all, one) => all + one[of], 0)
  print('together', sum('cores'), sum('wakesPerSecond'))
}

function print(name: string, cores: number, wakesPerSecond: number): void {
  if (values.json) console.log(JSON.stringify({ process: name, cores, wakesPerSecond }))
  else
    console.log(
      `${name.padEnd(16)} ${cores.toFixed(4)} of a core  ${wakesPerSecond.toFixed(1).padStart(6)} wakes a second`,
    )
}
