import { type CountOptions, countWork, type Pass, tableOf } from './count-work.ts'

const listedFiles = 20

/** Prints the work of one transfer for the baseline and for Verdict. */
export async function benchCounts(options: CountOptions, json: boolean): Promise<void> {
  const floor = await countWork('floor', { ...options, meters: options.meters.filter((meter) => meter !== 'files') })
  const verdict = await countWork('verdict', options)
  if (json) {
    for (const [system, passes] of Object.entries({ floor, verdict }))
      for (const pass of passes) console.log(JSON.stringify({ system, ...pass }))
    return
  }
  const baseline = new Map(floor.flatMap((pass) => Object.entries(tableOf(pass))))
  printRow('per transfer and process', 'floor', 'verdict')
  printRow('milliseconds', floor[0]?.ms.toFixed(1), verdict[0]?.ms.toFixed(1))
  for (const pass of verdict) {
    if (pass.meter === 'files') printFiles(pass)
    else
      for (const [what, count] of Object.entries(tableOf(pass)))
        printRow(what, baseline.get(what)?.toFixed(1), count.toFixed(1))
  }
}

function printRow(what: string, floor = '', verdict = ''): void {
  console.log(`${what.padEnd(24)}${floor.padStart(9)}${verdict.padStart(9)}`)
}

function printFiles({ roles }: Pass): void {
  for (const [role, files] of Object.entries(roles)) {
    console.log(`\n${role}, kB by file`)
    const largest = Object.entries(files).toSorted(([, a], [, b]) => b - a)
    for (const [file, kB] of largest.slice(0, listedFiles)) console.log(`${kB.toFixed(1).padStart(7)}  ${file}`)
  }
}
