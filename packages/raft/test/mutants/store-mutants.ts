import { type Mutant, test } from '../../../../test/mutants/mutant.ts'
import { histories } from './histories.ts'

const aging = test(
  'raft/simulated-store',
  'a store is older than any copy that lacks a write, and remembers the ages of others',
)
const oldCopy = test(
  'raft/outdated-store',
  'is detected and refused, though only one running replica knows its age, and that replica lacks acknowledged entries',
)

/** What is on disk, and what comes back from it. */
export const storeMutants: readonly Mutant[] = [
  {
    fault: 'a store opens although its values contradict their digest',
    package: 'raft',
    code: 'expected !== undefined && space !== expected.space',
    replacement: 'false',
    caughtBy: [test('raft/digest', 'a store with a changed value does not open')],
  },
  {
    fault: 'a store opens although its staged values contradict their digest',
    package: 'raft',
    code: 'expected !== undefined && received !== expected.staged',
    replacement: 'false',
    caughtBy: [test('raft/digest', 'a store with a changed value of a partly received state image does not open')],
  },
  {
    fault: 'the digest ignores a value that a lookup misses',
    package: 'raft',
    code: "if (value === undefined) throw damaged(view.path, 'a key of the state')",
    replacement: '',
    caughtBy: [test('raft/digest', 'a value that only a scan finds counts as damage')],
  },
  {
    fault: 'a write of values alone leaves the old digest on disk',
    package: 'raft',
    code: ' || changesValues',
    replacement: '',
    caughtBy: [test('raft/digest', 'a store opens after every kind of write')],
  },
  {
    fault: 'a new state image inherits the digest of an abandoned one',
    package: 'raft',
    code: 'staged.generation === this.staged?.generation ? this.#digests.staged : 0',
    replacement: 'this.#digests.staged',
    caughtBy: [test('raft/digest', 'a store opens after every kind of write')],
  },
  {
    fault: 'a copy is passed on although its values contradict their digest',
    package: 'raft',
    code: 'await checkCopy(copy, this.#engine.path, this.#engine.pause)',
    replacement: '',
    caughtBy: [
      test(
        'raft/digest',
        'a value that changes in an open store reaches no state image or backup, and ends the writes',
      ),
    ],
  },
  {
    fault: 'a store keeps writing although a copy contradicted its digest',
    package: 'raft',
    code: 'this.#failure ??= this.#stateImages.damage',
    replacement: '',
    caughtBy: [
      test(
        'raft/digest',
        'a value that changes in an open store reaches no state image or backup, and ends the writes',
      ),
    ],
  },
  {
    fault: 'a closed store is backed up without a check of its digest',
    package: 'raft',
    code: 'if (!isCopied) await checkDirectCopy(from, to)',
    replacement: '',
    caughtBy: [test('raft/digest', 'a closed store with a changed value is neither backed up nor restored')],
  },
  {
    fault: 'a cached value is read after a write has changed it',
    package: 'raft',
    code: 'this.#writing = new Map()\n    this.#cached.clear()',
    replacement: 'this.#writing = new Map()',
    caughtBy: [test('raft/space', 'reads return every earlier write: collected, being written, or on disk')],
  },
  {
    fault: 'a cached value is read after a state image has replaced it',
    package: 'raft',
    code: ')\n    this.#cached.clear()\n  }\n}',
    replacement: ')\n  }\n}',
    caughtBy: [test('raft/space', 'a value is read from the store once, and again when a state image has replaced it')],
  },
  {
    fault: `a redo log of another time is taken for the store's own`,
    package: 'raft',
    code: 'if (bytes.compare(salt, 0, saltBytes, start + saltAt, start + sequenceAt) !== 0) return undefined',
    replacement: '',
    caughtBy: [
      test(
        'raft/redo-log',
        'a redo log returns all commits of its salt in order, written over those of an earlier one',
      ),
    ],
  },
  {
    fault: 'a commit that the disk lost from the redo log is taken for one that was never reported',
    package: 'raft',
    code: '> sequence) return { puts, isDamaged: true }',
    replacement: '> sequence) return { puts, isDamaged: false }',
    caughtBy: [
      test(
        'raft/redo-log',
        'a missing commit before another one was damaged, because the later one requires it on disk',
      ),
    ],
  },
  {
    fault: 'a last commit that was damaged in the redo log is taken for one that a power cut tore',
    package: 'raft',
    code: 'if (isDamagedAt(pages, at, salt, sequence))',
    replacement: 'if (false)',
    caughtBy: [
      test('raft/redo-log', 'a last commit of which a sector has another byte was damaged: no power cut leaves that'),
      test(
        'raft/redo-log',
        'a store that was not closed and has one in which the last commit is broken is damaged, for a copy too',
      ),
    ],
  },
  {
    fault: 'a commit that a power cut tore is taken for one that was damaged',
    package: 'raft',
    code: '[...pages.damaged].some((number) => number > first && number * sectorRoom < header.end)',
    replacement: 'true',
    caughtBy: [
      test(
        'raft/redo-log',
        'a commit that a power cut tore is ignored, wherever it was torn, and those before it are complete',
      ),
    ],
  },
  {
    fault: 'a store that is being closed claims to keep what it loses with its redo log',
    package: 'raft',
    code: 'if (this.#closing !== undefined) throw',
    replacement: 'if (false) throw',
    caughtBy: [
      test('raft/redo-log-faults', 'any crash, power cut or fault keeps everything acknowledged, with seed 1'),
    ],
  },
  {
    fault: 'a store that is closed on a broken disk loses the contents of its redo log',
    package: 'raft',
    code: 'if (isCheckpointed) RedoLog.remove(this.path)',
    replacement: 'RedoLog.remove(this.path)',
    caughtBy: [
      test(
        'raft/redo-log',
        'a store whose disk refuses the root of its last write can be closed, and is complete when it is opened again',
      ),
    ],
  },
  {
    fault: 'a redo log takes the last room of a small disk',
    package: 'raft',
    code: `if (freeBytes(folder) < minFreeBytes) throw new Error('the disk has little room')`,
    replacement: '',
    caughtBy: [
      test('raft/redo-log-room', "a store on a small disk has no redo log, which would need the database's space"),
    ],
  },
  {
    fault: 'a redo log that is another one is taken for an empty one',
    package: 'raft',
    code: ' && file.subarray(0, saltBytes).equals(reference.subarray(0, saltBytes))',
    replacement: '',
    caughtBy: [
      test('raft/redo-log', 'a store that was not closed and has the one of another store is damaged, for a copy too'),
    ],
  },
  {
    fault: 'a redo log that is missing is taken for an empty one',
    package: 'raft',
    code: 'if (found === undefined || found.isDamaged) throw',
    replacement: 'if (found?.isDamaged) throw',
    caughtBy: [
      test('raft/redo-log', 'a store that was not closed and has lost its redo log is damaged, for a copy too'),
    ],
  },
  {
    fault: 'a store with commits beside its database is opened by the previous release',
    package: 'raft',
    code: 'encodeIdentity(this.#identity, this.#engine.hasRedoLog)',
    replacement: 'encodeIdentity(this.#identity)',
    caughtBy: [
      test(
        'raft/redo-log',
        'the previous version refuses a store that is open or was not closed, but opens one that was',
      ),
    ],
  },
  {
    fault: 'entries that the log has lost are read together with those that replaced them',
    package: 'raft',
    code: 'if (changes.some(removes)) await this.#checkpoint([], mayBlock)',
    replacement: '',
    caughtBy: [
      test('raft/redo-log', 'entries that a write removes are never read together with those that replace them'),
    ],
  },
  {
    fault: 'a copy of a running store lacks what lies beside its database',
    package: 'raft',
    code: 'await redo(to, redoLog)',
    replacement: '',
    caughtBy: [test('raft/redo-log', 'a copy of a running store has all earlier writes, and needs no redo log')],
  },
  {
    fault: 'a replica that cannot apply an entry continues with the next ones',
    package: 'raft',
    code: 'for (const effect of this.#deferred.splice(0)) this.#perform(effect)',
    replacement:
      'for (const effect of this.#deferred.splice(0)) try { this.#perform(effect) } catch (error) { this.#fail(error) }',
    caughtBy: [
      test(
        'raft/replica',
        'a follower that cannot apply an entry counts none after it as applied, so that a restart applies them',
      ),
    ],
  },
  {
    fault: `values of an earlier state image are taken for the new one's`,
    package: 'raft',
    code: 'generation: this.#obsolete.newGeneration() }',
    replacement: 'generation: this.base.generation + 1 }',
    caughtBy: [
      test(
        'raft/lmdb-store',
        'a state image that starts again has no values of the one before, nor of an installed one',
      ),
    ],
  },
  {
    fault: 'an installed state image leaves the log behind it',
    package: 'raft',
    code: 'this.#removeBlocks(writer, plus(index, 1), lastIndex)',
    replacement: '',
    caughtBy: [
      test(
        'raft/lmdb-store',
        'an installed state image provides the space, the base and the membership, and replaces the log',
      ),
    ],
  },
  {
    fault: 'a state image forgets the membership, on disk',
    package: 'raft',
    code: 'const state: StoredState = { hardState, appliedIndex: index, membership }',
    replacement: 'const state: StoredState = { hardState, appliedIndex: index, membership: this.state.membership }',
    caughtBy: [
      test(
        'raft/simulated-store',
        'an installed state image provides the space, the base and the membership, and replaces the log',
      ),
    ],
  },
  {
    fault: 'entries are compacted that are not applied on disk',
    package: 'raft',
    code: 'invariant(index <= state.appliedIndex,',
    replacement: 'invariant(index >= 0,',
    caughtBy: [
      test(
        'raft/simulated-store',
        'only entries that are applied on disk are compacted, and a limited number in each write',
      ),
    ],
  },
  {
    fault: 'an installed state image leaves the old space',
    package: 'raft',
    code: 'const nextBase: StoredBase = { index, term, generation: staged.generation }',
    replacement: 'const nextBase: StoredBase = { index, term, generation: base.generation }',
    caughtBy: [
      test('raft/simulated-store', 'staged values are no part of the space, and staging continues after a restart'),
      histories,
    ],
  },
  {
    fault: 'a state image older than the space is installed',
    package: 'raft',
    code: 'index > this.state.appliedIndex,\n      `state image',
    replacement: 'index >= 0,\n      `state image',
    caughtBy: [
      test('raft/simulated-store', 'a state image that is not staged, or older than the space, is not installed'),
    ],
  },
  {
    fault: 'another state image than the staged one is installed',
    package: 'raft',
    code: 'invariant(staged !== undefined && isSameStateImage(staged.header, header),',
    replacement: 'invariant(staged !== undefined,',
    caughtBy: [
      test('raft/simulated-store', 'a state image that is not staged, or older than the space, is not installed'),
    ],
  },
  {
    fault: 'a chunk is staged behind a gap',
    package: 'raft',
    code: 'invariant(continues, `the chunk',
    replacement: 'invariant(continues || staged !== undefined, `the chunk',
    caughtBy: [test('raft/simulated-store', 'a chunk that does not continue the staged ones is refused')],
  },
  {
    fault: 'the successor of a replica without others lacks what that had committed last',
    package: 'raft',
    code: 'membership.voters.join() === old.replica ? countBeforeChange(following) : 0',
    replacement: '0',
    caughtBy: [
      test(
        'raft/restored-store',
        'a store restored from a group of one has its whole log, up to a change of the membership',
      ),
    ],
  },
  {
    fault: 'a store goes on writing after a write that failed',
    package: 'raft',
    code: 'if (this.#failure !== undefined) throw this.#failure',
    replacement: '',
    caughtBy: [test('raft/lmdb-store', 'a store above its limit refuses writes, with the reason')],
  },
  {
    fault: 'a store does not age with what it promises',
    package: 'raft',
    code: 'const starts = ages || !hasWritten ?',
    replacement: 'const starts = !hasWritten ?',
    caughtBy: [aging, oldCopy],
  },
  {
    fault: 'a copy is as old as its store though that has other entries since',
    package: 'raft',
    code: '!isSame || replaces',
    replacement: '!isSame',
    caughtBy: [
      aging,
      test(
        'raft/outdated-store',
        'a copy from between a new term and the write that replaced entries is detected, though its log is as long',
      ),
      histories,
    ],
  },
  {
    fault: 'a copy that lacks one write is as old as its store',
    package: 'raft',
    code: 'const agePerWrite = 2',
    replacement: 'const agePerWrite = 1',
    caughtBy: [aging],
  },
  {
    fault: 'the age of others is forgotten',
    package: 'raft',
    code: 'peerStarts: peerStarts ?? runs.peerStarts }',
    replacement: 'peerStarts: runs.peerStarts }',
    caughtBy: [aging, oldCopy],
  },
  {
    fault: 'followers do not know how old each other is',
    package: 'raft',
    code: 'if (peer !== leader && (endsRound || !storeAges.isKnownTo(peer)))',
    replacement: 'if (peer === this.state.id)',
    caughtBy: [oldCopy],
  },
  {
    fault: 'followers of an idle group send each other messages for ever',
    package: 'raft',
    code: 'if (peer !== leader && (endsRound || !storeAges.isKnownTo(peer)))',
    replacement: 'if (peer !== leader)',
    caughtBy: [
      test('raft/idle-group', 'an idle group of 3 is quiescent: it writes nothing, and followers hardly send anything'),
    ],
  },
  {
    fault: 'a backup lacks applied entries that were not written yet',
    package: 'raft',
    code: 'store.beforeCopy?.(() => this.#writeApplied())',
    replacement: '',
    caughtBy: [test('cli/saved-decisions', 'a restored backup has every decision that its replica had applied')],
  },
  {
    fault: 'received ages wait for a write that may never come',
    package: 'raft',
    code: "if (storeAges.isBehind) this.#enqueue({ kind: 'fullWriteRequested' })",
    replacement: '',
    caughtBy: [oldCopy],
  },
  {
    fault: 'a replica that does not start keeps its store',
    package: 'raft',
    code: 'await abandon(options.store)',
    replacement: '',
    caughtBy: [test('raft/replica-on-lmdb', 'after a failed start the same process can open the store again')],
  },
  {
    fault: 'a log whose terms go back is opened',
    package: 'raft',
    code: ' || (entry.term < term && !this.#keepsLaterEntries)',
    replacement: '',
    caughtBy: [
      test('raft/simulated-store', 'the applied index never decreases, and a log with decreasing terms is damaged'),
    ],
  },
  {
    fault: 'damage on disk is not noticed',
    package: 'raft',
    code: 'const bytes = verifyChecksum(sealed, key)',
    replacement: 'const bytes = sealed.subarray(4)',
    caughtBy: [test('raft/lmdb-store', 'a corrupted entry is detected, and the error explains what to do')],
  },
  {
    fault: 'a state image is read while it changes',
    package: 'raft',
    code: 'return { transaction: this.#transaction }',
    replacement: 'return {} as never',
    caughtBy: [
      test('raft/lmdb-store', 'a reader shows the space, with its index and term, as it was when it was opened'),
    ],
  },
  {
    fault: 'a store grows without limit',
    package: 'raft',
    code: 'if (bytes <= this.#maxMapBytes) return',
    replacement: 'if (bytes >= 0) return',
    caughtBy: [test('raft/lmdb-store', 'a store above its limit refuses writes, with the reason')],
  },
  {
    fault: 'what is free in the file of a store counts as if it were used',
    package: 'raft',
    code: 'return pageSize * (treeBranchPageCount + treeLeafPageCount + overflowPages)',
    replacement: 'return pageSize * (database.getStats() as { lastPageNumber: number }).lastPageNumber',
    caughtBy: [test('raft/state-image-file', "the size of the store's contents is limited, not that of its file")],
  },
  {
    fault: 'a restart leaves the state images of the process before',
    package: 'raft',
    code: 'removeBeside(path, stateImagePrefix)',
    replacement: '',
    caughtBy: [
      test('raft/state-image-file', 'state images of a process that was killed are removed at the next start'),
      test('raft/redo-log-room', 'the state image of a killed process is removed before its store needs the space'),
    ],
  },
  {
    fault: 'a copy is begun while its store is being closed',
    package: 'raft',
    code: 'if (this.#closing !== undefined) return Promise.reject(isClosed(this.path))',
    replacement: '',
    caughtBy: [
      test(
        'raft/state-image-file',
        'a copy that was waiting is refused as closed before it touches the folder of the store',
      ),
    ],
  },
  {
    fault: 'a copy that cannot be read stays on the disk',
    package: 'raft',
    code: 'release() // it is damaged',
    replacement: '',
    caughtBy: [test('raft/state-image-file', 'a copy that cannot be read is removed at once')],
  },
  {
    fault: 'the copy for a process that was killed stays',
    package: 'raft',
    code: 'void this.#copied?.remove().catch(() => undefined)',
    replacement: '',
    caughtBy: [
      test(
        'raft/state-image-file',
        'is removed when that process is killed, and keeps no page of the store while its disk hangs',
      ),
    ],
  },
  {
    fault: 'a restart throws away what was staged',
    package: 'raft',
    code: 'generation !== base.generation && generation !== staged?.generation',
    replacement: 'generation !== base.generation',
    caughtBy: [
      test('raft/lmdb-store', 'staged values are no part of the space, and staging continues after a restart'),
    ],
  },
  {
    fault: `a restart takes the values of an earlier state image for the next one's`,
    package: 'raft',
    code: 'this.#lastGeneration = Math.max(base.generation, staged?.generation ?? 0, ...found)',
    replacement: 'this.#lastGeneration = base.generation',
    caughtBy: [
      test('raft/lmdb-store', 'a state image that starts again after a restart has no values of the one before'),
    ],
  },
  {
    fault: 'a store of a later version is opened',
    package: 'raft',
    code: '|| foundVersion > paxosVersion) {',
    replacement: ') {',
    caughtBy: [
      test('raft/lmdb-store', 'a store of version 1 is opened unchanged, and has this version from the first write on'),
    ],
  },
  {
    fault: 'a replica with an older copy is accepted',
    package: 'raft',
    code: 'if (own < known) {',
    replacement: 'if (own < 0) {',
    caughtBy: [
      test('raft/outdated-store', 'a replica is refused if its store age is lower than one that it reported earlier'),
    ],
  },
  {
    fault: 'a store that was replaced by an older copy goes on',
    package: 'raft',
    code: 'if (seen > starts) throw outdated(this.#id, starts, from, seen)',
    replacement: '',
    caughtBy: [test('raft/outdated-store', 'a replica that others know at a higher age stops'), oldCopy],
  },
  {
    fault: 'a restart forgets the vote',
    package: 'raft',
    code: 'encode({ ...hardState, appliedIndex',
    replacement: 'encode({ term: hardState.term, appliedIndex',
    caughtBy: [test('raft/simulated-store', 'everything written is there when the store is opened again'), histories],
  },
  {
    fault: 'what a write under way forgets is still read',
    package: 'raft',
    code: `this.base = nextBase
    const isSame`,
    replacement: 'const isSame',
    caughtBy: [
      test('raft/simulated-store', 'entries that a write in progress compacts are no part of the log any more'),
      histories,
    ],
  },
  {
    fault: 'a log that is cut in the middle of a block loses the part of it that stays',
    package: 'raft',
    code: 'this.#putBlocks(writer, head)',
    replacement: '',
    caughtBy: [
      test(
        'raft/log-blocks',
        'a log in blocks has the right entries after any appends, truncations, overwrites and compactions',
      ),
      histories,
    ],
  },
  {
    fault: 'a log that is cut in the middle of a block keeps an entry too many',
    package: 'raft',
    code: 'filter((entry) => entry.index < index)',
    replacement: 'filter((entry) => entry.index <= index)',
    caughtBy: [
      test(
        'raft/log-blocks',
        'a log in blocks has the right entries after any appends, truncations, overwrites and compactions',
      ),
    ],
  },
  {
    fault: 'a block is looked for under its first entry',
    package: 'raft',
    code: 'view.blocks(from, plus(to, maxBlockEntries - 1))',
    replacement: 'view.blocks(from, to)',
    caughtBy: [
      test(
        'raft/log-blocks',
        'a log in blocks has the right entries after any appends, truncations, overwrites and compactions',
      ),
      histories,
    ],
  },
  {
    fault: 'the last chunk of a state image leaves behind what was applied: it would get into the space that comes',
    package: 'raft',
    code: ' || chunk !== undefined\n  if (takesApplied)',
    replacement: '\n  if (takesApplied)',
    caughtBy: [test('raft/core', 'go with the last chunk of a state image, so that none is left for the new space')],
  },
  {
    fault: 'what was applied counts as written with a write that has nothing of it',
    package: 'raft',
    code: '  if (takesApplied) {\n    state.appliedHandedIndex',
    replacement: '  if (waiting > 0) {\n    state.appliedHandedIndex',
    caughtBy: [
      test('raft/core', 'wait for a later write while they are few, and go with the next one once they are not'),
    ],
  },
  {
    fault: 'a small write is without term and vote, though they changed',
    package: 'raft',
    code: '    one.hardState.term === other.hardState.term &&\n    one.hardState.votedFor === other.hardState.votedFor\n',
    replacement: '    true\n',
    caughtBy: [histories],
  },
  {
    fault: 'a disk that stalls blocks the thread again and again',
    package: 'raft',
    code: ' && nowMs >= this.#distrustedUntilMs',
    replacement: '',
    caughtBy: [
      test(
        'raft/disk-latency',
        'after a stall no commit blocks the thread for a minute, however fast the disk is again',
      ),
    ],
  },
  {
    fault: 'a leader blocks the thread while others wait for its messages',
    package: 'raft',
    code: "this.#hasSent || this.state.role.kind === 'leader'",
    replacement: 'this.#hasSent',
    caughtBy: [
      test(
        'raft/synchronous-commit',
        'a follower writes a few entries synchronously, but not many; a leader writes nothing synchronously',
      ),
    ],
  },
  {
    fault: 'an acknowledgement waits for the next write',
    package: 'raft',
    code: 'this.#hasSent || this.state.role',
    replacement: 'this.state.role',
    caughtBy: [test('raft/synchronous-commit', 'no message waits for a synchronous write')],
  },
  {
    fault: 'a successor takes entries for committed that may never have been',
    package: 'raft',
    code: 'membership.voters.join() === old.replica ? countBeforeChange(following) : 0',
    replacement: 'countBeforeChange(following)',
    caughtBy: [
      test(
        'raft/restored-store',
        'a restored store leads alone, with the applied entries, and without those not known to be committed',
      ),
    ],
  },
  {
    fault: 'a replica does not look for another process on a copy of its store',
    package: 'raft',
    code: 'if (this.#duplicates?.isDue(elapsedMs) === true)',
    replacement: 'if (false)',
    caughtBy: [
      test(
        'raft/duplicate-detector',
        'a copy that starts together with its store, as after a power cut, stops before an election ends',
      ),
    ],
  },
  {
    fault: 'a replica stops for a process that has ended',
    package: 'raft',
    code: ' || message.sentIndex !== this.#run',
    replacement: '',
    caughtBy: [test('raft/duplicate-detector', 'a late message of an earlier process stops no later one')],
  },
]
