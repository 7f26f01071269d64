import type { Command } from '@verdict/coordinator/internal'
import type {
  Abort,
  Ack,
  Alone,
  Call,
  CallResult,
  Commit,
  Decided,
  EndReadOnly,
  HazardReport,
  Inquiry,
  InquiryAnswer,
  InstanceId,
  LoneDecided,
  Look,
  Looked,
  OutcomeMessage,
  ParticipantName,
  Prepare,
  ReadOnlyEnded,
  Release,
  VoteMessage,
} from '@verdict/protocol'
import type { AppliedReport, DelegationReply, Seal } from '@verdict/protocol/internal'

/** A command that a leader proposes. It may reach the log late, or never, whichever replica leads by then. */
export interface Proposal {
  readonly to: 'log'
  readonly term: number
  readonly command: Command
}

/** To whichever replica believes that it leads. */
export interface Request {
  readonly to: 'group'
  readonly from: 'run'
  readonly run: number
  readonly message: Commit | Abort | Look
}

/** A message from a participant to the group. */
export interface ParticipantMail {
  readonly to: 'group'
  readonly from: 'participant'
  readonly participant: ParticipantName
  readonly message: VoteMessage | Ack | HazardReport | Inquiry
}

/** To one instance of a participant, to all, or to any when none is named. */
export interface ToParticipant {
  readonly to: 'participant'
  readonly participant: ParticipantName
  readonly instance: InstanceId | 'all' | undefined
  readonly message:
    | Prepare
    | Seal
    | OutcomeMessage
    | InquiryAnswer
    | Call
    | DelegationReply
    | Release
    | EndReadOnly
    | Alone
  /** The run that gets the reply. */
  readonly run?: number
}

export interface ToRun {
  readonly to: 'run'
  readonly run: number
  readonly participant?: ParticipantName
  readonly message: Decided | Looked | CallResult | ReadOnlyEnded | LoneDecided | AppliedReport
}

/** A message in transit, with the sender and the recipient of its subject. */
export type ModelMessage = Proposal | Request | ParticipantMail | ToParticipant | ToRun

/** As a trace shows it. */
export function describe(mail: ModelMessage): string {
  switch (mail.to) {
    case 'log':
      return mail.command.kind === 'decide' ? `decide ${mail.command.decision.outcome}` : mail.command.kind
    case 'group':
      return describeGroupMail(mail)
    case 'participant': {
      const to = mail.instance === 'all' ? `all of ${mail.participant}` : (mail.instance ?? mail.participant)
      return `${mail.message.type}${describeDetail(mail.message)} to ${to}`
    }
    case 'run':
      return `${mail.message.type}${describeDetail(mail.message)} to run ${mail.run}`
  }
}

function describeGroupMail(mail: Request | ParticipantMail): string {
  if (mail.from === 'run') return `${mail.message.type} of run ${mail.run}${shortDigest(mail.message)}`
  const { message, participant } = mail
  return `${message.type}${describeDetail(message)} of ${participant}${shortDigest(message)}`
}

function describeDetail(message: Exclude<ModelMessage, Proposal>['message']): string {
  switch (message.type) {
    case 'vote':
      return ` ${message.vote.kind}`
    case 'ack':
      return ` ${message.applied}`
    case 'outcome':
      return ` ${message.outcome}${shortDigest(message)}`
    case 'inquiryAnswer':
      return ` ${message.answers.map(({ answer }) => answer).join()}`
    case 'prepare':
    case 'seal':
      return shortDigest(message)
    case 'call':
      return ` ${message.n}${message.relays ? ` (${message.operation})` : ''}`
    case 'result': {
      const { n, result, token } = message
      return ` ${n} ${result.kind}${result.kind === 'relay' ? ` ${result.k}` : ''}${token ? ` of ${token}` : ''}`
    }
    case 'relayed':
      return ` ${message.token}/${message.n}/${message.k}`
    case 'decided':
    case 'finished':
    case 'loneDecided':
      return ` ${message.answer.kind}`
    case 'looked':
      return ` ${message.found.map((found) => (found.kind === 'recorded' ? found.outcome : found.kind)).join()}`
    case 'hazard':
      return ` ${message.kind}`
    default:
      return ''
  }
}

function shortDigest(message: object): string {
  return 'digest' in message && typeof message.digest === 'string' ? ` [${message.digest.slice(0, 4)}]` : ''
}
