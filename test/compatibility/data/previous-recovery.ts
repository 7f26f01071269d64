/** Recovery on MariaDB. `attempt-recovery.slow.test.ts` runs this file on the sources of the previous release. */
import { mysql } from '@verdict/mysql'
import { participantName } from '@verdict/protocol'

const [, , url = ''] = process.argv
const resource = mysql({ uri: url })

const commands = {
  start: async () => (await resource.start({ participant: participantName('payments') })).durability,
  /** Completes interrupted commits, and returns the ids of the branches in doubt. */
  inDoubt: async () => (await resource.inDoubt(0, 10)).map(({ id }) => id),
  /** The groups that a snapshot finds in the journal. */
  async groups() {
    const branch = await resource.open({ lockTimeoutMs: 5_000, readOnly: true })
    const snapshot = branch.snapshot?.()
    await snapshot?.join()
    await snapshot?.close(5_000)
    await snapshot?.pin()
    const facts = await snapshot?.reopen()
    await branch.rollback()
    return facts?.groups ?? []
  },
}
export type Commands = typeof commands

process.on('message', ([name]: [keyof Commands]) => void commands[name]().then((value) => process.send?.(value)))
console.log('ready')
