import { type Mutant, test } from '../../../../test/mutants/mutant.ts'

const rule = (name: string): ReturnType<typeof test> => test('raft/missing-entries', name)

/** How a replica that is refused for its log gets what it lacks. */
export const missingEntriesMutants: readonly Mutant[] = [
  {
    fault: 'missing entries: a refused replica requests none',
    package: 'raft',
    code: "else if (role.kind === 'preCandidate' && !reply.granted) requestMissingEntries(state, from, effects)",
    replacement: '',
    caughtBy: [
      test('raft/hub', 'the only replica that reaches a majority leads, though it lacked entries: seed 1'),
      test('raft/transcripts', 'hub.txt'),
    ],
  },
  {
    fault: 'missing entries: late ones replace what is committed',
    package: 'raft',
    code: '!isUpToDate(log, last.index, last.term) || termAt(log, last.index) === last.term',
    replacement: 'termAt(log, last.index) === last.term',
    caughtBy: [
      test('raft/transcripts', 'hub-late-entries.txt'),
      rule('entries that would end the log in a lower term replace none'),
    ],
  },
  {
    fault: 'missing entries: those that the log has start one election after the other',
    package: 'raft',
    code: ' || termAt(log, last.index) === last.term',
    replacement: '',
    caughtBy: [rule('a replica starts no election for entries that it already has')],
  },
  {
    fault: 'missing entries: a follower takes them beside those of its leader',
    package: 'raft',
    code: "(role.kind === 'follower' && role.leader === undefined)",
    replacement: "role.kind === 'follower'",
    caughtBy: [rule('a follower takes entries from its leader only')],
  },
  {
    fault: 'missing entries: a candidate takes them',
    package: 'raft',
    code: "const hasNoLeader = role.kind === 'preCandidate'",
    replacement: "const hasNoLeader = role.kind === 'preCandidate' || role.kind === 'candidate'",
    caughtBy: [rule('a candidate takes no entries, since others vote for the log that it has')],
  },
  {
    fault: 'missing entries: they follow an entry that the log has not',
    package: 'raft',
    code: `  if (termAt(log, prevIndex) !== prevTerm) {
    if (prevIndex > commitIndex)`,
    replacement: `  if (termAt(log, prevIndex) === undefined) {
    if (prevIndex > commitIndex)`,
    caughtBy: [test('raft/transcripts', 'hub-other-entry.txt')],
  },
  {
    fault: 'missing entries: they replace committed ones',
    package: 'raft',
    code: ' || prevIndex < commitIndex) return',
    replacement: ') return',
    caughtBy: [rule('committed entries are never replaced by received ones')],
  },
  {
    fault: 'missing entries: they replace what the leader of the term counts on',
    package: 'raft',
    code: 'if (replacesAny(log, entries))',
    replacement: 'if (entries.length < 0)',
    caughtBy: [
      test('raft/transcripts', 'hub-acknowledged-entries.txt'),
      rule('a replica leaves its term if it replaces entries, since it may have acknowledged them to the leader'),
    ],
  },
  {
    fault: 'missing entries: one message has to have all',
    package: 'raft',
    code: `  requestMissingEntries(state, from, effects)
}`,
    replacement: '}',
    caughtBy: [
      rule('a refused replica that gets better entries takes them, requests more, and starts an election at once'),
    ],
  },
  {
    fault: 'missing entries: they hide that a store is older than its promises',
    package: 'raft',
    code: 'if (prevIndex <= promisedIndex) throw',
    replacement: 'if (prevIndex < 0) throw',
    caughtBy: [
      rule(
        'a replica on an old copy of its store stops at its leader, though it has taken as many entries from another',
      ),
    ],
  },
  {
    fault: 'missing entries: those that memory has dropped are not sent',
    package: 'raft',
    code: 'else sendLoadedEntries(state, event, effects)',
    replacement: '',
    caughtBy: [test('raft/transcripts', 'hub-from-store.txt')],
  },
]
