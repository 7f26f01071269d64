import type { Command } from '@verdict/coordinator/internal'
import {
  type DecisionRecord,
  type Digest,
  type HeldBranch,
  isOpen,
  type ListedBranch,
  type Vote,
} from '@verdict/protocol'
import type { ModelMessage } from './message.ts'
import type { Resource } from './resource.ts'
import type { FinalResult } from './run.ts'

/** Names branch lists by letters, because equal lists are easier to see than equal digests. */
export type ListName = (digest: Digest) => string

// How transcripts show messages and the contents of disks: one line each, in the terms of docs/internals/protocol.md.

/** The recipient of a message. `leader` is the replica that leads. */
export function describeAddressee(mail: ModelMessage, clientOf: (run: number) => string): string {
  switch (mail.to) {
    case 'log':
      return 'log'
    case 'group':
      return 'leader'
    case 'participant':
      return mail.instance ?? mail.participant
    case 'run':
      return clientOf(mail.run)
  }
}

export function describeMessage(mail: ModelMessage, listName: ListName): string {
  if (mail.to === 'log') return describeCommand(mail.command, listName)
  const { message } = mail
  const of = (digest: Digest): string => `for ${listName(digest)}`
  switch (message.type) {
    case 'call':
      return message.token === undefined ? `call ${message.n}` : `call ${message.n} in ${message.token}`
    case 'result': {
      const { n, result, token } = message
      return `answer to call ${n}: ${result.kind === 'value' ? `done in ${token}` : result.kind}`
    }
    case 'relayed':
      return `result of delegation ${message.k} of call ${message.n} in ${message.token}`
    case 'release':
      return `release ${message.token}`
    case 'finish':
      return `finish ${message.token} if it has only read`
    case 'finished':
      return `answer ${message.answer.kind} of ${message.token}`
    case 'commit':
    case 'abort':
    case 'seal':
    case 'applied':
      return `${message.type} ${listName(message.digest)}`
    case 'alone':
      return `alone ${listName(message.digest)}${message.lastCall === undefined ? '' : ' with its last call'}`
    case 'prepare':
      return `prepare ${listName(message.digest)}${message.operations === undefined ? '' : ' with these operations'}`
    case 'vote':
      return `vote ${describeVote(message.vote)} ${of(message.digest)}`
    case 'outcome':
      return `outcome ${message.outcome} ${of(message.digest)}`
    case 'ack':
      return `acknowledge ${message.applied} ${of(message.digest)}`
    case 'hazard':
      return `hazard ${message.kind} ${of(message.digest)}`
    case 'inquiry':
      return `inquiry about ${message.branches.map((held) => describeHeld(held, listName)).join(', ')}`
    case 'inquiryAnswer':
      return message.answers.map(({ answer, digest }) => `answer ${answer} ${of(digest)}`).join(', ')
    case 'look':
      return 'look'
    case 'looked':
      return message.found.map((found) => `found ${found.kind === 'recorded' ? found.outcome : found.kind}`).join(', ')
    case 'loneDecided':
      return `answer ${message.answer.kind} ${of(message.digest)}`
    case 'decided': {
      const { answer, digest } = message
      const isHazardous = answer.kind === 'committed' && answer.hazards.some(isOpen)
      return `answer ${answer.kind} ${of(digest)}${isHazardous ? ', with an open hazard' : ''}`
    }
  }
}

export function describeList(list: readonly ListedBranch[]): string {
  const branches = list.map((branch) =>
    branch.kind === 'called'
      ? `${branch.instance} with ${counted(branch.calls, 'call')} in ${branch.token}`
      : `${branch.participant} with an operation`,
  )
  return `[${branches.join(', ')}]`
}

export function describeRow({ row, effects }: Resource, listName: ListName): string {
  const final = effects.length === 0 ? 'no effects' : `effects of ${effects.join(' and of ')} final`
  switch (row.state) {
    case 'nothing':
      return `no row, ${final}`
    case 'aborted':
      return `row aborted, ${final}`
    case 'prepared':
      return `row prepared for ${listName(row.digest)}, effects of ${row.token} held back`
    case 'committed':
      return `row committed for ${listName(row.digest)}, ${final}`
  }
}

export function describeRecord(record: DecisionRecord | undefined, listName: ListName): string {
  if (record === undefined) return 'nothing'
  const { outcome, digest, settled, hazards } = record
  const found = hazards.map(
    ({ participant, kind, resolved }) =>
      `, hazard at ${participant}: ${kind}, ${resolved === undefined ? 'open' : 'resolved'}`,
  )
  return `${outcome} for ${listName(digest)}${found.join('')}${settled ? ', settled' : ''}`
}

/** Describes the result that a client returns to its caller. */
export function describeResult(finalResult: FinalResult | undefined): string {
  switch (finalResult) {
    case undefined:
      return 'nothing yet'
    case 'gave up':
      return 'aborted, since its commit was never requested'
    case 'replayed':
      return 'committed, by the run before'
    default:
      return finalResult
  }
}

function describeCommand(command: Command, listName: ListName): string {
  switch (command.kind) {
    case 'decide': {
      const { outcome, digest, branches } = command.decision
      const votes = branches.map(({ participant, vote }) => `${participant} ${vote}`)
      return `decide ${outcome} for ${listName(digest)} [${votes.join(', ')}]`
    }
    case 'hazard':
      return `hazard ${command.hazard} at ${command.participant}`
    case 'resolve':
      return `resolve ${command.participant}: "${command.resolution.because}"`
    default:
      return command.kind
  }
}

function describeVote(vote: Vote): string {
  switch (vote.kind) {
    case 'busy':
      return `busy (${vote.found})`
    case 'prepared':
    case 'read-only':
    case 'refused':
      return vote.kind
  }
}

function describeHeld({ digest, token, list }: HeldBranch, listName: ListName): string {
  const known = list === undefined ? ', without the list' : `: ${describeList(list)}`
  return `${token}, prepared for ${listName(digest)}${known}`
}

function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}
