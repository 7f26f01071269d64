/** Raft and Paxos in the same scenes: `npm run lab -- compare --help`. */
import { runComparison, usage } from './commands.ts'
import { readFigures, writeFigures } from './figures.ts'

const words = process.argv.slice(2)
const isWriting = words.includes('--write')
const requested = words.filter((word) => word !== '--write').join(' ')

if (words.includes('--help')) process.stdout.write(usage)
else {
  const commands = requested === '' ? [...readFigures().keys()] : [requested]
  for (const command of commands) {
    const figures = await runComparison(command)
    console.log(command)
    for (const [system, figure] of Object.entries(figures)) console.log(`  ${system.padEnd(5)}  ${figure}`)
    if (isWriting) writeFigures(new Map([[command, figures]]))
  }
}
