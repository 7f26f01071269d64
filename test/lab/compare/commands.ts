import { parseArgs } from 'node:util'
import type { ComparisonOptions, Figures } from './comparison.ts'
import { compareHub } from './hub.ts'
import { playLaggard } from './laggard.ts'
import { compareLines } from './lines.ts'
import { comparePauses } from './pause.ts'
import { playSlowLink } from './slow-link.ts'
import { compareStates } from './states.ts'
import { compareSteady } from './steady.ts'
import { compareTakeover } from './takeover.ts'
import { compareWrites } from './writes.ts'

export const usage = `npm run lab -- compare [COMPARISON] [--write]

Prints one figure of Raft and one of Paxos. Without a comparison, it runs all that figures.json has. All but the last run on virtual
time, and print the same each time.

  lines [--seeds 30]               lines of the core that run in both + those that run in this one alone
  states                           states of a small group
  hub [--any] [--seeds 100]        groups of five that go on after the leader died, and the others reach each other through one replica
                                   alone: one that lacks the last entries, or any
  slow-link [--rate 500] [--open 0] [--seeds 9]
                                   time without a commit if one of three replicas has a link of so many KB/s, and the leader dies just
                                   after it has sent so many commands
  laggard [--rate 500] [--behind 20] [--seeds 3]
                                   time without a commit if one of five replicas returns so many MB behind, over a link of so many KB/s,
                                   just after the leader has gone silent
  steady [--in-flight 1]           messages and flushes for each write
  takeover [--open 0]              what follows one another until the next leader is ready, with so many entries not known to be committed
  writes [--in-flight 1]           writes per second of real processes, as a share of Raft's mean: two groups of each, because rates
                                   differ from one start to the next, and etcd if it is on PATH

  --write  also writes the figures into test/lab/compare/figures.json

Raft's lines include membership changes. In a takeover, the candidate already has all entries and the first election succeeds. A time without a
commit runs from the leader's failure to the next commit, with commands of 200 bytes, and is given as the median and the longest of the seeds.
`

const comparisons: Readonly<Record<string, (options: ComparisonOptions) => Promise<Figures>>> = {
  lines: (options) => compareLines({ ...options, seeds: options.seeds || 30 }),
  states: compareStates,
  hub: (options) => compareHub({ ...options, seeds: options.seeds || 100 }),
  'slow-link': (options) =>
    comparePauses(options.seeds || 9, (consensus, seed) => playSlowLink(consensus, seed, options)),
  laggard: (options) => comparePauses(options.seeds || 3, (consensus, seed) => playLaggard(consensus, seed, options)),
  steady: compareSteady,
  takeover: compareTakeover,
  writes: compareWrites,
}

/** Runs a comparison as it is typed, such as `takeover --open 1000`. @throws Error when there is none. */
export async function runComparison(text: string): Promise<Figures> {
  const { positionals, values } = parseArgs({
    args: text.split(' '),
    allowPositionals: true,
    options: {
      any: { type: 'boolean', default: false },
      open: { type: 'string', default: '0' },
      'in-flight': { type: 'string', default: '1' },
      rate: { type: 'string', default: '500' },
      behind: { type: 'string', default: '20' },
      seeds: { type: 'string', default: '0' },
    },
  })
  const [name = ''] = positionals
  const compare = comparisons[name]
  if (compare === undefined)
    throw new Error(`There is no comparison ${name}: expected ${Object.keys(comparisons).join(', ')}.`)
  return compare({
    any: values.any,
    open: Number(values.open),
    inFlight: Number(values['in-flight']),
    rate: Number(values.rate),
    behind: Number(values.behind),
    seeds: Number(values.seeds),
  })
}
