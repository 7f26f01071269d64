// A short script. It fails if something keeps its process alive after it has closed its client.
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'verdict'

/** Long enough for a client to look for the leader's server. */
const workMs = 1_500
const exitLimitMs = 2_000

const verdict = await connect({ owner: 'orders' })
await sleep(workMs)
await verdict.close()
setTimeout(() => {
  console.error(`The script still runs ${exitLimitMs} ms after close: ${process.getActiveResourcesInfo().join(', ')}`)
  process.exit(1)
}, exitLimitMs).unref()
