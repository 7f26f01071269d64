import { type Mutant, test } from '../../../../test/mutants/mutant.ts'
import { histories } from './histories.ts'

/** State images, and the log that is forgotten behind them. */
export const stateImageMutants: readonly Mutant[] = [
  {
    fault: 'the log that follows a state image under way is compacted',
    package: 'raft',
    code: 'Math.min(wanted, permitted, ',
    replacement: 'Math.min(wanted, ',
    caughtBy: [test('raft/compaction', 'the log after a state image is retained while the state image is sent')],
  },
  {
    fault: 'the log that follows a state image is compacted once that has arrived',
    package: 'raft',
    code: 'Math.min(neededIndex ?? Infinity, oldestIndex)',
    replacement: 'oldestIndex',
    caughtBy: [
      test(
        'raft/catch-up',
        'a follower under load needs one state image, though more is written meanwhile than the log retains',
      ),
    ],
  },
  {
    fault: 'the log is retained for a follower that stays as far behind as it is',
    package: 'raft',
    code: 'behind < catchUp.behind * (1 - minGain)',
    replacement: 'behind <= catchUp.behind',
    caughtBy: [test('raft/catch-up', 'no log is retained for a follower that has caught up')],
  },
  {
    fault: 'an entry in all that time counts as coming nearer',
    package: 'raft',
    code: 'behind < catchUp.behind * (1 - minGain)',
    replacement: 'behind < catchUp.behind',
    caughtBy: [
      test('raft/catch-up', 'the leader gives up on a follower that closes only a sixteenth of its gap in that time'),
    ],
  },
  {
    fault: 'a follower that makes up for what it fell back counts as coming nearer',
    package: 'raft',
    code: '} else if (catchUp.sinceGainMs',
    replacement: '} else if (behind > catchUp.behind) { catchUp.behind = behind } else if (catchUp.sinceGainMs',
    caughtBy: [test('raft/catch-up', 'a follower that falls back and makes up for it has made no progress')],
  },
  {
    fault: 'the log is retained for the follower that is furthest on',
    package: 'raft',
    code: 'matchIndex < needed',
    replacement: 'matchIndex > needed',
    caughtBy: [
      test('raft/catch-up', 'if two followers catch up, the log is retained for the one that is further behind'),
    ],
  },
  {
    fault: 'the log is retained for a follower that gets another state image',
    package: 'raft',
    code: 'progress.catchUp = undefined\n  progress.outgoing',
    replacement: 'progress.outgoing',
    caughtBy: [test('raft/catch-up', 'a follower that needs another state image needs nothing of the log')],
  },
  {
    fault: 'the log grows without bound for a follower',
    package: 'raft',
    code: 'Math.max(needed, sizes.indexBehind(needs.bytes ?? Infinity))',
    replacement: 'needed',
    caughtBy: [test('raft/compaction', 'at most as much log is retained for followers as a new state image has')],
  },
  {
    fault: 'one write forgets any number of entries',
    package: 'raft',
    code: ', plus(base.index, maxCompactedPerWrite))',
    replacement: ')',
    caughtBy: [test('raft/compaction', 'one write compacts a limited part of a long log')],
  },
  {
    fault: 'a state image takes away entries that follow it',
    package: 'raft',
    code: 'index <= state.commitIndex || termAt(state.log, index) === term',
    replacement: 'index <= state.commitIndex',
    caughtBy: [
      test('raft/state-image', 'a state image that the log already contains is acknowledged, and removes nothing'),
    ],
  },
  {
    fault: 'a state image older than what is committed is taken',
    package: 'raft',
    code: 'index <= state.commitIndex || termAt(state.log, index) === term',
    replacement: 'termAt(state.log, index) === term',
    caughtBy: [test('raft/state-image', 'a state image older than the commit index gets a reply, and changes nothing')],
  },
  {
    fault: 'a chunk with a wrong checksum is staged',
    package: 'raft',
    code: 'if (isNext && checksumAfter(state.staged?.checksum ?? 0, values) === checksum) {',
    replacement: 'if (isNext) {',
    caughtBy: [test('raft/state-image', 'a chunk with a wrong checksum is not staged')],
  },
  {
    fault: 'a chunk is staged wherever it belongs',
    package: 'raft',
    code: `const isNext = after === (state.staged?.position ?? '')`,
    replacement: 'const isNext = true',
    caughtBy: [test('raft/transcripts', 'state-image-leader-changes.txt')],
  },
  {
    fault: 'two chunks are taken at a time',
    package: 'raft',
    code: 'if (state.incoming !== undefined) return // the reply to that chunk follows',
    replacement: '',
    caughtBy: [test('raft/state-image', 'one chunk is accepted at a time, and acknowledged when it is on disk')],
  },
  {
    fault: 'a state image forgets the membership, in memory',
    package: 'raft',
    code: 'membership.index > applied.index ? [applied, membership] : [applied]',
    replacement: '[applied]',
    caughtBy: [test('raft/transcripts', 'state-image-carries-membership.txt')],
  },
  {
    fault: 'two state images are mixed',
    package: 'raft',
    code: 'if (state.staged !== undefined && !isSameStateImage(state.staged.header, header)) state.staged = undefined',
    replacement: '',
    caughtBy: [test('raft/transcripts', 'state-image-other-leader.txt'), histories],
  },
  {
    fault: 'a duplicated reply doubles all following chunks',
    package: 'raft',
    code: '|| position === outgoing.after) return',
    replacement: ') return',
    caughtBy: [test('raft/state-image', 'a duplicated reply leaves one chunk in flight')],
  },
  {
    fault: 'a state image is written for a silent follower',
    package: 'raft',
    code: 'if (outgoing.header === undefined && progress.silentMs >= state.settings.electionTimeoutMinMs) return',
    replacement: '',
    caughtBy: [
      test('raft/state-image', 'a state image is released for a silent follower, and when leadership is lost'),
    ],
  },
  {
    fault: 'a state image counts as sent before it has arrived',
    package: 'raft',
    code: 'if (index === undefined || progress.matchIndex < index) return',
    replacement: 'if (index === undefined) return',
    caughtBy: [test('raft/transcripts', 'state-image-lost-chunk.txt')],
  },
  {
    fault: 'a state image stays open forever',
    package: 'raft',
    code: 'if (outgoing.sinceProgressMs < snapshotPatienceMs) continue',
    replacement: 'if (outgoing.sinceProgressMs >= 0) continue',
    caughtBy: [
      test('raft/state-image', 'a state image is released for a silent follower, and when leadership is lost'),
    ],
  },
  {
    fault: 'a lost chunk is not sent again',
    package: 'raft',
    code: 'if (waitedMs >= snapshotResendMs) outgoing.chunk = undefined',
    replacement: '',
    caughtBy: [test('raft/transcripts', 'state-image-lost-chunk.txt')],
  },
  {
    fault: 'a chunk is sent again after a fixed time, however slow the link is',
    package: 'raft',
    code: 'const waitedMs = chunk.round === undefined ? chunk.elapsedMs : (chunk.overtakenMs ?? 0)',
    replacement: 'const waitedMs = chunk.elapsedMs',
    caughtBy: [
      test('raft/state-image', 'a chunk on a slow link is sent again only after the reply to a later heartbeat'),
      { ...histories, from: 469 },
    ],
  },
  {
    fault: 'chunks are as large on a slow link as on a fast one',
    package: 'raft',
    code: 'outgoing.maxBytes = nextChunkBytes(state, outgoing)',
    replacement: '',
    caughtBy: [test('raft/state-image', 'chunks shrink where they delay heartbeats, and grow again')],
  },
  {
    fault: 'a follower reads the store itself, for as long as its link takes',
    package: 'raft',
    code: 'store.writeSnapshot === undefined ? store.openSnapshot() : await store.writeSnapshot()',
    replacement: 'store.openSnapshot()',
    caughtBy: [histories],
  },
  {
    fault: 'a reader of a store lasts as long as it likes',
    package: 'raft',
    code: 'const timer = this.#clock?.after(this.#maxReaderMs, () => view.release())',
    replacement: 'const timer: { cancel(): void } | undefined = undefined',
    caughtBy: [histories],
  },
  {
    fault: 'a store is written to beside a copy that lasts too long',
    package: 'raft',
    code: 'if (this.#stateImages.overdue !== undefined) await this.#stateImages.overdue',
    replacement: '',
    caughtBy: [test('raft/simulated-store', 'a store waits for a copy that takes longer than a reader may')],
  },
  {
    fault: 'a state image stays on the disk when no follower needs it',
    package: 'raft',
    code: 'if (followers.delete(to) && followers.size === 0) reader.release()',
    replacement: 'followers.delete(to)',
    caughtBy: [
      test('raft/state-image-sender', 'followers share one state image, which is removed when the last of them has it'),
    ],
  },
  {
    fault: 'a follower gets a state image from which the log does not go on',
    package: 'raft',
    code: 'this.#stateImages.findLast(({ reader }) => reader.header.index >= this.#store.base.index)',
    replacement: 'this.#stateImages.at(-1)',
    caughtBy: [
      test(
        'raft/state-image-sender',
        "a follower gets no state image from before the log's beginning, and waits while two others get theirs",
      ),
    ],
  },
  {
    fault: 'a state image that goes on elsewhere goes on with another checksum',
    package: 'raft',
    code: 'outgoing.checksum = checksum',
    replacement: '',
    caughtBy: [test('raft/transcripts', 'state-image-empty-learner.txt')],
  },
  {
    fault: 'state images stay open when leadership is lost',
    package: 'raft',
    code: 'releaseStateImages(leader, effects)',
    replacement: '',
    caughtBy: [
      test('raft/state-image', 'a state image is released for a silent follower, and when leadership is lost'),
    ],
  },
  {
    fault: 'appends are sent to a follower that gets a state image',
    package: 'raft',
    code: `if (progress.loading || progress.mode === 'state-image') return false`,
    replacement: 'if (progress.loading) return false',
    caughtBy: [test('raft/transcripts', 'state-image-carries-membership.txt')],
  },
  {
    fault: 'entries are applied while a state image replaces the space',
    package: 'raft',
    code: 'if (commitIndex > appliedIndex && !isInstalling(state)) {',
    replacement: 'if (commitIndex > appliedIndex) {',
    caughtBy: [test('raft/state-image', 'between the last chunk and the installation no entry is accepted or applied')],
  },
  {
    fault: 'a state image from the future is read',
    package: 'raft',
    code: 'if (header.term > term) throw',
    replacement: 'if (header.term < 0) throw',
    caughtBy: [
      test(
        'raft/state-image',
        'chunks and their replies are decoded as they were encoded, and refused if they are impossible',
      ),
    ],
  },
  {
    fault: 'a state image with a membership from behind it is read',
    package: 'raft',
    code: 'if (membershipIndex > index) throw',
    replacement: 'if (membershipIndex < 0) throw',
    caughtBy: [
      test(
        'raft/state-image',
        'chunks and their replies are decoded as they were encoded, and refused if they are impossible',
      ),
    ],
  },
  {
    fault: 'values out of order are read',
    package: 'raft',
    code: 'if (key <= last || !isSpaceKey(key)) throw',
    replacement: 'if (!isSpaceKey(key)) throw',
    caughtBy: [
      test(
        'raft/state-image',
        'chunks and their replies are decoded as they were encoded, and refused if they are impossible',
      ),
    ],
  },
  {
    fault: 'a replica shows the space of a state image as one of before',
    package: 'raft',
    code: 'this.appliedIndex = header.index',
    replacement: '',
    caughtBy: [
      test(
        'raft/state-image-in-scene',
        "a follower that was away has the state image's space, as applied, as soon as it is installed",
      ),
    ],
  },
  {
    fault: `a follower behind the log's beginning gets nothing`,
    package: 'raft',
    code: `    if (prevTerm === undefined) {
      this.#listener.enqueue({ kind: 'compacted', to, prevIndex })
      return
    }`,
    replacement: `    if (prevTerm === undefined) throw new Error('gone')`,
    caughtBy: [
      test('raft/state-image-on-lmdb', 'an empty follower catches up by itself under load, and applies nothing twice'),
    ],
  },
  {
    fault: 'a state image of a log without entries has a different term',
    package: 'raft',
    code: 'if (index === base.index) return base.term',
    replacement: 'if (index === base.index) return 1 as Term',
    caughtBy: [test('raft/simulated-store', 'a log can be compacted to its end, and extended then')],
  },
]
