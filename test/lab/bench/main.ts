// `npm run bench -- [NAME] [options]`: runs the benchmark with this name, or without a name that of transfers and
// orders.
import { argv } from 'node:process'
import { isUsageError, UsageError } from './options.ts'

const benchmarks = new Map<string, () => Promise<unknown>>([
  ['branches', () => import('./branches.ts')],
  ['capacity', () => import('./capacity/capacity.ts')],
  ['chain', () => import('./chain.ts')],
  ['coordination', () => import('./coordination.ts')],
  ['failover', () => import('./failover.ts')],
  ['growth', () => import('./growth.ts')],
  ['idle', () => import('./idle.ts')],
  ['keys', () => import('./keys.ts')],
  ['overload', () => import('./overload/overload.ts')],
  ['prisma', () => import('./prisma.ts')],
  ['raft', () => import('./raft.ts')],
  ['requests', () => import('./requests/requests.ts')],
  ['start', () => import('./start.ts')],
  ['statements', () => import('./statements.ts')],
  ['telemetry', () => import('./telemetry.ts')],
  ['waits', () => import('./waits/waits.ts')],
])

const name = argv[2] === 'rest' ? 'idle' : argv[2] // its name up to 0.6.0
const benchmark = benchmarks.get(name ?? '')
try {
  if (name === undefined || name.startsWith('-')) await import('./bench.ts')
  else if (benchmark !== undefined) {
    argv.splice(2, 1) // the benchmark reads the other arguments
    await benchmark()
  } else {
    const names = [...benchmarks.keys()].join(', ')
    throw new UsageError(`There is no benchmark ${name}: expected an option such as --http, or one of ${names}.`)
  }
} catch (error) {
  if (!isUsageError(error)) throw error
  console.error(`${error.message}\nTo see the options, run: npm run bench -- ${benchmark ? `${name} ` : ''}--help`)
  process.exitCode = 2
}
