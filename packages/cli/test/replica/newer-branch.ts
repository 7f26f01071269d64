import {
  digestOf,
  type Epoch,
  encodePacket,
  type GroupId,
  type Inquiry,
  type InstanceId,
  makeId,
  makeToken,
  namespace,
  ownerName,
  parseGroupId,
  participantName,
  subjects,
  type Token,
} from '@verdict/protocol'
import { connectNats } from '@verdict/runtime'

/** The inquiry of a participant about a branch from an epoch that a new group has not reached. */
export function newerInquiry(group: string): Inquiry {
  const { name, incarnation } = parseGroupId(group)
  const bytes = new Uint8Array(32)
  const id = makeId({ group: name, incarnation, epoch: 1000 as Epoch, owner: ownerName('shop'), mark: 'once' }, bytes)
  const branch = { id, digest: digestOf(id, []), token: makeToken<Token>(bytes) }
  return { type: 'inquiry', instance: makeToken<InstanceId>(bytes), branches: [branch] }
}

export async function inquireAboutNewerBranch(servers: string, group: string, within?: string): Promise<void> {
  const bus = await connectNats({ servers, name: 'orders' })
  const subject = subjects(namespace(within)).vote(group as GroupId, participantName('orders'))
  bus.publish(subject, encodePacket({ request: 0, message: newerInquiry(group) }))
  await bus.flush()
  await bus.close()
}
