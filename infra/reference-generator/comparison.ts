import { readFigures, topics } from '../../test/lab/compare/page.ts'
import { code, table } from './markdown.ts'

/** Figures of Raft and Paxos, as `npm run lab -- compare --write` has measured them. */
export function writeComparison(): string {
  const figures = readFigures()
  const rows = Object.entries(topics).flatMap(([topic, comparisons]) => [
    [`**${topic}**`, '', '', ''],
    ...Object.entries(comparisons).map(([command, what]) => {
      const found = figures.get(command)
      if (found === undefined) throw new Error(`no figures of "${command}": npm run lab -- compare ${command} --write`)
      return [what, found.raft, found.paxos, code(`npm run lab -- compare ${command}`)]
    }),
  ])
  return table(['', 'Raft', 'Paxos', 'command'], rows)
}
