import {
  type MemberChange,
  maxReplicas,
  maxTextLength,
  type OwnerName,
  type Reconfigure,
  type Reconfigured,
  type ReplyAddress,
} from '@verdict/protocol'
import { type Membership, MembershipError, type ReplicaId, TransferError } from '@verdict/raft'
import type { LeaderContext } from './leader-context.ts'

type Refusal = Required<Reconfigured>['refused']

const changeKinds = { add: 'addLearner', promote: 'promote', remove: 'remove' } as const

/** Refusals by the log which mean that the change has already been made. */
const alreadyApplied: readonly MembershipError['why'][] = ['alreadyMember', 'alreadyVoter', 'notMember']

/**
 * Changes the group's members or its leader at an operator's request (rule R15). A change that has already been made is
 * reported as done, because operators repeat commands that get no reply. The reply is sent only after the change is
 * committed, or after a leadership check. `as` is the owner name under which the command was sent.
 */
export function reconfigure(
  context: LeaderContext,
  { change, replica: id }: Reconfigure,
  as: OwnerName,
  replyTo: ReplyAddress,
): void {
  const { replica, self, manifest, publisher, afterLeadershipCheck, observe } = context
  const target = id as ReplicaId
  const answer = ({ voters, learners }: Membership, refused?: Refusal): void => {
    const { replicas, keptEpochs, format } = manifest
    const started = { replicas, keptEpochs, ...(format !== undefined && { format }) }
    publisher.reply(replyTo, {
      type: 'reconfigured',
      voters,
      learners,
      ...(refused && { refused }),
      ...(change === 'add' && refused === undefined && { manifest: started }),
    })
  }
  const answerAfterLeadershipCheck = (refused?: Refusal): void => {
    const membership = replica.membership()
    afterLeadershipCheck(() => answer(membership, refused))
  }
  const refused = refusalOf(context, change, target)
  if (refused !== undefined || (change === 'lead' && target === self)) {
    answerAfterLeadershipCheck(refused)
    return
  }
  context.batch.release()
  carryOut(replica, change, target).then(
    (membership) => {
      observe({ kind: 'reconfigured', change, replica: id, as })
      answer(membership)
    },
    (error: unknown) => {
      if (error instanceof MembershipError && alreadyApplied.includes(error.why)) answerAfterLeadershipCheck()
      else if (!isUnderWay(error, replica.membership(), change, target)) {
        // If leadership is lost, no reply is sent: the command line retries at the next leader.
        const why = refusalFromError(error)
        if (why !== undefined) answerAfterLeadershipCheck(why)
      }
    },
  )
}

async function carryOut(replica: LeaderContext['replica'], change: MemberChange, id: ReplicaId): Promise<Membership> {
  if (change !== 'lead') return await replica.changeMembership({ kind: changeKinds[change], replica: id })
  await replica.transferLeadership(id)
  return replica.membership()
}

/**
 * Whether the same change was already requested and is not committed yet. In that case no reply is sent, and a later
 * attempt gets the result.
 */
function isUnderWay(error: unknown, { voters, learners }: Membership, change: MemberChange, id: ReplicaId): boolean {
  if (error instanceof TransferError) return error.why === 'underWay'
  if (!(error instanceof MembershipError) || error.why !== 'changeUnderWay') return false
  const isVoter = voters.includes(id)
  if (change === 'promote') return isVoter
  return (isVoter || learners.includes(id)) === (change === 'add')
}

function refusalOf({ manifest, replica }: LeaderContext, change: MemberChange, id: ReplicaId): Refusal | undefined {
  const { voters } = replica.membership()
  if (change === 'add' && manifest.replicas.includes(id)) {
    const message = `${id} was one of the initial members. An empty store with its id could vote a second time. Choose another id.`
    return { code: 'used-before', message, retryable: false }
  }
  if (change === 'promote' && voters.length >= maxReplicas && !voters.includes(id)) {
    const message = `The group has ${maxReplicas} voting replicas, which is the limit. Remove one first.`
    return { code: 'too-many-voters', message, retryable: false }
  }
  return undefined
}

/**
 * Converts an error into a refusal. Returns undefined if the change may have been made, or may still be made by another
 * leader.
 */
function refusalFromError(error: unknown): Refusal | undefined {
  if (!(error instanceof MembershipError || error instanceof TransferError)) return undefined
  const { why, message } = error
  return { code: why, message: message.slice(0, maxTextLength), retryable: !('retryable' in error) || error.retryable }
}
