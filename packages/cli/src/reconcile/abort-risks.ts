import { CommandError, findGroup, type GroupClient } from '@verdict/admin'
import { groupOf, parseGroupId, type Unaccounted } from '@verdict/protocol'
import { isOwner, weighEvidence } from './evidence.ts'
import { Journals } from './journals.ts'

/**
 * Asks the journals before an operator aborts a transaction of a restored group (rule R41). It only warns of a silent
 * service that may have nothing to do with the transaction.
 * @throws CommandError if a participant has committed the transaction, or may have
 */
export async function checkAbort(client: GroupClient, held: Unaccounted, warn: (text: string) => void): Promise<void> {
  const { id, missing } = held
  const { group, leader } = await findGroup(client, parseGroupId(groupOf(id)).name)
  const journals = await Journals.of(client, group, leader)
  const answers = await journals.ask({ ids: [id] })
  const { outcome, why, unread, silent } = weighEvidence({ id, unaccounted: held }, answers, journals.services)
  const refuse = (problem: string): CommandError =>
    new CommandError('unsafe', `Nothing was done, because an abort could leave ${id} applied only in part. ${problem}`)
  if (outcome === 'committed') throw refuse(`${why} Run \`verdict group reconcile --apply\`.`)
  if (outcome === 'aborted') return
  const involved = silent.filter((name) => missing?.includes(name) ?? isOwner(name, id))
  const unknown = [...unread, ...involved].filter((name) => !held.heldBy.includes(name))
  if (unknown.length > 0)
    throw refuse(
      `The journal of ${unknown.join(', ')} has not been read, and may show a commit. Start the service and its database, or check its data and add --data-checked.`,
    )
  if (silent.length > 0)
    warn(`The journal of ${silent.join(', ')} was not checked. If it shows a commit, repair the other services.`)
}
