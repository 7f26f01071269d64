/** One instance of a bank, as a process that shuts down as the guide describes. */
import { defineBank } from './bank.ts'

const { BANK = '', DATABASE_URL = '' } = process.env
// A caller's next transfer may wait for the locks of its previous one. A NATS server in lame duck mode disconnects a
// client every 0.5 to 1 s, so an outcome can be lost repeatedly, and arrive after 1.5 or 3.5 s. By default a new
// transaction waits at most 1.5 s for a lock. With this setting it waits 3.75 to 5 s, and so still fails if a restart
// leaves a branch open.
const settings = { lockTimeoutMs: 10_000 }
const serving = await defineBank(BANK, DATABASE_URL).serve({ settings })
process.once('SIGTERM', () => void serving.stop())
console.log(JSON.stringify({ msg: 'serving' }))
