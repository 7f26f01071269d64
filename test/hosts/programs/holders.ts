// Many clients, each with its own connection, a lock, an entry in an instance list and a watch: `holders.ts COUNT`.
// When its input ends, it checks that all of these still work, and prints a line for each fault.
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'verdict'

const watchLimitMs = 10_000
const count = Number(process.argv[2])
/** Keeps the names apart from those of other processes. */
const prefix = `holders-${process.pid}`

const reportFault = (fault: string): void => console.log(`fault: ${fault}`)

async function startHolder(index: number) {
  const verdict = await connect({ owner: 'orders' })
  // Every second lock also ends if the leader takes its holder for disconnected.
  const lock = await verdict.lock(`${prefix}/locks/${index}`, index % 2 === 0 ? {} : { releaseWhen: 'disconnected' })
  await verdict.service<number>(`${prefix}/list`).register(index)
  const watch = await verdict.setting<string>(`${prefix}/news`).watch()
  return { index, verdict, lock, watch }
}

type Holder = Awaited<ReturnType<typeof startHolder>>

async function check({ index, verdict, lock, watch }: Holder): Promise<void> {
  try {
    lock.throwIfLost()
    // Only a commit proves that the coordinators still know the lock.
    await lock.transaction((tx) => tx.set(verdict.setting<number>(`${prefix}/proofs/${index}`), index))
    const endMs = performance.now() + watchLimitMs
    while (watch.current?.value !== 'over' && performance.now() < endMs) await sleep(50)
    if (watch.current?.value !== 'over') reportFault(`the watch of client ${index} missed a change`)
  } catch (error) {
    reportFault(`client ${index}: ${String(error)}`)
  }
}

const observer = await connect({ owner: 'orders' })
const holders: Holder[] = []
for (let index = 0; index < count; index += 1) holders.push(await startHolder(index))
const list = await observer.service<number>(`${prefix}/list`).watch()

async function observeList(): Promise<void> {
  // An entry that was lost comes back with another token.
  const tokens = [...list.current.keys()]
  for await (const entries of list) {
    const kept = tokens.filter((token) => entries.has(token)).length
    if (kept !== count) reportFault(`the instance list kept ${kept} of ${count} entries`)
  }
  reportFault('the watch of the instance list ended')
}
void observeList()
console.log('holding')

await once(process.stdin.resume(), 'end')
await observer.setting<string>(`${prefix}/news`).set('over')
await Promise.all(holders.map(check))
console.log('checked')
