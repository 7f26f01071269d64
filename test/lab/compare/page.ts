import { readFileSync, writeFileSync } from 'node:fs'
import type { Figures } from './comparison.ts'

/** What docs/internals/consensus.md compares, by topic and by the command that measures it. */
export const topics: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  Understandability: {
    lines: 'lines of code that run in random histories',
    states: 'states of three replicas with two elections and one command',
  },
  'Fault tolerance': {
    hub: 'groups of five that elect a new leader, if the others reach each other only through one that lacks the last entries',
    'hub --any': 'the same, through any one of them',
    'slow-link --rate 500 --open 1000':
      'time without a commit, if one of three replicas has a link of 500 KB/s and the leader dies with 1,000 uncommitted commands',
    'slow-link --rate 300 --open 5000': 'the same, with 300 KB/s and 5,000 commands',
    'laggard --rate 2000 --behind 20':
      'time without a commit, if one of five replicas returns 20 MB behind, over a link of 2 MB/s, just after the leader has gone silent',
  },
  Performance: {
    steady: 'for each write, one at a time',
    'steady --in-flight 16': 'for each write, 16 at a time',
    takeover: 'after the death of an idle leader, until the next one is ready',
    'takeover --open 1000': 'the same, with 1,000 entries not known to be committed',
    'takeover --open 4096': 'the same, with 4,096',
    writes: "writes per second of real processes, as a share of Raft's, one at a time",
    'writes --in-flight 64': 'the same, 64 at a time',
  },
}

const path = new URL('figures.json', import.meta.url)

/** Returns the figures on the page, by the command that prints them. */
export function readFigures(): ReadonlyMap<string, Figures> {
  return new Map(Object.entries(JSON.parse(readFileSync(path, 'utf8')) as Readonly<Record<string, Figures>>))
}

/** Replaces figures that are on the page. `npm run reference` makes its table of them. */
export function writeFigures(measured: ReadonlyMap<string, Figures>): void {
  const figures = [...readFigures()].map(([command, before]) => {
    const { raft, paxos } = measured.get(command) ?? before
    return [command, { raft, paxos }] as const
  })
  writeFileSync(path, `${JSON.stringify(Object.fromEntries(figures), null, 2)}\n`)
}
