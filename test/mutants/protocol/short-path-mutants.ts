import { attack } from '../mutant.ts'
import type { ProtocolMutant } from './rule.ts'

/** The owner asks for the votes, and the branches report to it (rules R35, R36). */
export const shortPathMutants: readonly ProtocolMutant[] = [
  {
    rule: 'R35',
    fault: 'the votes are requested although the commit request could not be sent',
    package: 'client',
    code: 'if (sending.attempt === 1) throw error',
    replacement: 'if (sending.attempt === 1) {\n spec.onFirstSent?.(requestNumber)\n throw error\n}',
    caughtBy: [
      attack(
        'short-path',
        'no vote is requested if the commit request cannot be sent, because the caller learns that nothing took effect',
      ),
    ],
  },
  {
    rule: 'R35',
    fault: 'an instance prepares for any id that an owner seals',
    package: 'participant',
    code: 'if (!this.#context.groupEpochs.isDecidable(inbound.message.id)) return',
    replacement: '',
    caughtBy: [attack('short-path', 'an instance ignores a seal for an id of a group that does not exist')],
  },
  {
    rule: 'R35',
    fault: 'an instance prepares for a sealed id of a future epoch',
    package: 'participant',
    code: ' && epoch <= range.epoch',
    replacement: '',
    caughtBy: [attack('short-path', 'an instance ignores a seal for an id of an epoch that the group has not reached')],
  },
  {
    rule: 'R35',
    fault: 'an instance prepares for a sealed id that has expired',
    package: 'participant',
    code: ' && range.horizon < epoch',
    replacement: '',
    caughtBy: [attack('short-path', 'an instance stops accepting a seal once the id has expired')],
  },
  {
    rule: 'R35',
    fault: 'the owner asks for votes while the group is down',
    package: 'client',
    code: ' && group.isResponsive',
    replacement: '',
    caughtBy: [attack('short-path', 'no branch is prepared while the group is down, so its locks end with the budget')],
  },
  {
    rule: 'R35',
    fault: 'the owner asks for votes while the leader turns commits away',
    package: 'client',
    code: 'this.#repliedAtMs = isTurnedAway ?',
    replacement: 'this.#repliedAtMs = false ?',
    caughtBy: [attack('short-path', 'a client whose commit was turned away leaves the next votes to the leader')],
  },
  {
    rule: 'R35',
    fault: 'a seal goes to an instance that has not offered to take it',
    package: 'client',
    code: '?.takesSeal === true,',
    replacement: ' !== undefined,',
    caughtBy: [attack('short-path', 'commits with a participant')],
  },
  {
    rule: 'R35',
    fault: 'the leader waits for the end of the budget if a seal is lost',
    package: 'coordinator',
    code: 'branch.isAskedByOwner = true\n    branch.resendAtMs = nowMs + timing.resendMs',
    replacement: 'branch.isAskedByOwner = true\n    branch.resendAtMs = Infinity',
    caughtBy: [attack('short-path', 'a branch whose seal is lost gets a prepare')],
  },
  {
    rule: 'R36',
    fault: 'the first report makes the whole commit count as applied',
    package: 'client',
    code: 'this.#awaited.delete(by.participant)',
    replacement: 'this.#awaited.clear()',
    caughtBy: [attack('short-path', 'a participant cannot report for another one, or for another list')],
  },
  {
    rule: 'R36',
    fault: 'a report for another list counts',
    package: 'client',
    code: ' || answer.digest !== digest) return false\n        this.#awaited',
    replacement: ') return false\n        this.#awaited',
    caughtBy: [attack('short-path', 'a participant cannot report for another one, or for another list')],
  },
  {
    rule: 'R36',
    fault: 'a report goes to the inbox of another owner',
    package: 'participant',
    code: 'isToOwner ? message : withoutReport',
    replacement: 'message',
    caughtBy: [attack('short-path', 'an instance sends no report to the inbox of another owner')],
  },
]
