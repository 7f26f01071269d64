// Starts several copies of each program, as if they ran on different machines.
import { once } from 'node:events'
import { run, start } from './processes.ts'

/** Starts a program that keeps running, and prints its first line. */
function startCopy(file: string, copy: number) {
  const program = start(file)
  const printed = once(program.output, 'line').then(([line]) => console.log(`  ${file} #${copy}: ${line}`))
  return { ...program, printed }
}

const inventory = start('inventory.ts')
await inventory.started

console.log('Three processes work through the same list of jobs. Each job is done once.')
await Promise.all([run('jobs.ts'), run('jobs.ts'), run('jobs.ts')])
await run('jobs.ts') // A later run picks up any job that is left.

console.log('\nTwo processes compete for leadership. The second waits until the first stops.')
const leader = startCopy('leader.ts', 1)
await leader.printed
const successor = startCopy('leader.ts', 2)
console.log('  (stopping #1)')
await leader.stop()
await successor.printed
await successor.stop()

console.log('\nTwo workers each lock a different shard.')
const first = startCopy('worker.ts', 1)
await first.printed
const second = startCopy('worker.ts', 2)
await second.printed
await Promise.all([first.stop(), second.stop()])

console.log('\nOne transaction moves stock and changes a shared setting. A watcher sees the new value.')
await run('routing.ts')

await inventory.stop()
