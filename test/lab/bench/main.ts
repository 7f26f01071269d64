// `npm run lab -- bench [NAME] [options]`: runs the benchmark with this name. The default is `transfer`.
import { argv } from 'node:process'
import { benchmarks } from './benchmarks.ts'
import { isUsageError, UsageError } from './common/options.ts'

const [name] = argv[2]?.startsWith('-') ? [] : argv.splice(2, 1) // the benchmark reads the other arguments
const benchmark = benchmarks.get(name ?? 'transfer')
try {
  if (benchmark === undefined) {
    throw new UsageError(`There is no benchmark ${name}: expected one of ${[...benchmarks.keys()].join(', ')}.`)
  }
  if (benchmark.flag !== undefined) argv.splice(2, 0, benchmark.flag)
  await benchmark.run()
} catch (error) {
  if (!isUsageError(error)) throw error
  const help = name && benchmark ? `${name} --help` : '--help'
  console.error(`${error.message}\nTo see the options, run: npm run lab -- bench ${help}`)
  process.exitCode = 2
}
