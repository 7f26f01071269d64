import { attack, type Catcher, type Mutant, test } from './mutant.ts'

const cliTest = (file: string, name: string): Catcher => ({
  kind: 'test',
  file: `packages/cli/test/${file}.test.ts`,
  name,
})

/** A rule of `nextStep` or `mergeCounts`, and the end of the title of its test. */
function rule(fault: string, code: string, replacement: string, title: string): Mutant {
  return { fault, package: 'cli', code, replacement, caughtBy: [cliTest('server/next-step', title)] }
}

/** Servers form one group, and no replica runs on a store that has gone back in time. */
export const formingMutants: readonly Mutant[] = [
  rule('an old secret founds a group', "if (!mayFound) return ask({ code: 'old-secret' })", '', 'the secret is old'),
  rule(
    'a group is founded while a peer is missing',
    "if (missing.length > 0) return wait({ code: 'all-peers', peers: missing })\n  if (wanted",
    'if (wanted',
    'a majority of empty volumes founds no group',
  ),
  rule(
    'a group is founded by servers with different peers',
    'peers.join() !== me.peers.join()',
    'false',
    'a founder hears of other peers',
  ),
  rule(
    'a group is founded although a service addresses an earlier one',
    "if (wanted !== undefined) return ask({ code: 'earlier-group', group: wanted })",
    '',
    'a service addresses an earlier group',
  ),
  rule(
    'the founder does not listen for services',
    'founder === me.name && hasListened',
    'founder === me.name',
    'the founder listens first',
  ),
  rule(
    'every server founds a group',
    'founder === me.name && hasListened',
    'hasListened',
    'no other name founds the group',
  ),
  rule(
    'the founder runs before all peers know its group',
    'heard(({ group }) => group === me.group)',
    'heard(() => true)',
    'the founder waits until every peer knows the group',
  ),
  rule(
    'a server starts beside another group, or beside a server with its name',
    'if (problem !== undefined && !me.isRunning) return ask(problem)',
    '',
    'another server has its name',
  ),
  rule(
    'a server runs a store without a manifest',
    '!facts.hasManifest && !me.isRunning',
    'false',
    'its store has no manifest',
  ),
  rule(
    'a server joins while its former replica answers',
    'former.find((id) => !leadership.silent.includes(id))',
    'undefined',
    'an empty volume does not replace a replica that answers',
  ),
  rule(
    'a learner is promoted before all peers have joined',
    "if (absent.length > 0) return wait({ code: 'joining', peers: absent })",
    '',
    'a learner waits until all peers have joined',
  ),
  rule(
    'a learner removes a voter that answers',
    'instead.find((id) => !silent.includes(id))',
    'undefined',
    'a learner does not remove a voter that answers',
  ),
  rule(
    'a server removes replicas of other names',
    'id !== replica && hasName(id, name)',
    'id !== replica',
    'a learner replaces only silent members of its own name',
  ),
  rule(
    'a copy ignores a higher count while another server has its name',
    'const witness = findWitness(facts)',
    'const witness = problem && !me.isRunning ? undefined : findWitness(facts)',
    'a copy does not wait for the original server to stop',
  ),
  rule(
    'a server ignores a higher count of its store',
    '(counts[replica] ?? 0) > (me.counts[replica] ?? 0)',
    'false',
    'a copy is set aside',
  ),
  rule(
    'two copies of a store keep running',
    'other.replica === replica && other.isRunning && me.isRunning',
    'false',
    'a store that runs twice is set aside',
  ),
  rule(
    'a store does not wait for a slow peer',
    'hasWaitedForPeers && withStores',
    'withStores',
    'a store gives a slow peer time to show that it is a copy',
  ),
  rule(
    'a store runs without a majority of its peers',
    'withStores.length > me.peers.length / 2',
    'true',
    'a store does not run alone',
  ),
  rule(
    'a store from before a restore confirms the restored one',
    'card === me || lists(me, card) || lists(card, me)',
    'card.replica !== undefined',
    'does not confirm the restored one',
  ),
  rule(
    'a restored store runs beside an old one',
    'if (conflict !== undefined) return ask(conflict)',
    '',
    'its restored store meets an old one',
  ),
  rule(
    'a server that does not report restores counts as never restored',
    'if (own === 0 && theirs === 0) return undefined',
    'if (!own && !theirs) return undefined',
    'meets a restored one whose server does not report restores',
  ),
  rule(
    'two restores in the same second count as one',
    'if (own === 0 && theirs === 0) return undefined',
    'if (own === theirs) return undefined',
    'restored on two servers in the same second',
  ),
  rule(
    'a store that has missed all replacements stops a group that was never restored',
    'if (own === 0 && theirs === 0) return undefined',
    '',
    'does not stop a group that was never restored',
  ),
  rule(
    'a replaced server and its successor stop each other although they share members',
    'membersOf(me).some((id) => membersOf(other).includes(id))',
    'lists(me, other) || lists(other, me)',
    'neither reports a restore (record: undefined)',
  ),
  {
    fault: 'two stores that do not list each other are taken for a restore',
    package: 'cli',
    code: 'if (membersOf(me).some((id) => membersOf(other).includes(id))) return undefined',
    replacement:
      "if (lists(me, other) || lists(other, me)) return undefined\n  return { code: 'restored-beside-old', peer: other.name, restored: 'own', epoch: 1 }",
    caughtBy: [cliTest('server/forming-search', 'by themselves after crashes and single losses')],
  },
  {
    fault: 'a server advises emptying the volumes while its group is still forming',
    package: 'cli',
    code: 'isLeaderless && !mayGetLeader(facts)',
    replacement: 'isLeaderless',
    caughtBy: [cliTest('server/forming-search', 'by themselves after crashes and single losses')],
  },
  {
    fault: 'a store that has not applied the log reports that its group was never restored',
    package: 'cli',
    code: '(restoreEpochOf(store) ?? 0) : undefined',
    replacement: '(restoreEpochOf(store) ?? 0) : 0',
    caughtBy: [cliTest('server/volume', 'before it has applied the log')],
  },
  rule(
    'a server runs a store that is marked as an old copy',
    "if (isOutdated) return ask({ code: 'outdated' })",
    '',
    'a participant has shown that its store is old',
  ),
  rule(
    'a lost majority is not reported',
    'lost.length > 0 && lost.length >= me.voters.length / 2',
    'false',
    'two of three volumes are empty',
  ),
  rule(
    'a volume takes counts from another group',
    'heard.filter((other) => other.group === group)',
    'heard',
    'because its founder has the same id',
  ),
  rule(
    'a volume takes its own count from its peers',
    'id !== replica && count >',
    'count >',
    'takes its own count only from its store',
  ),
  {
    fault: 'a store with a log is set aside if its manifest is missing',
    package: 'cli',
    code: 'const isBlank = store.lastIndex === 0',
    replacement: 'const isBlank = true',
    caughtBy: [cliTest('server/volume', 'if the manifest is deleted')],
  },
  {
    fault: 'a volume with a store in another folder counts as empty',
    package: 'cli',
    code: 'other !== undefined && group === undefined',
    replacement: 'false',
    caughtBy: [cliTest('server/volume', 'is not taken for empty')],
  },
  {
    fault: 'a new store overwrites one that was put in place meanwhile',
    package: 'cli',
    code: 'if (existsSync(store))\n',
    replacement: 'if (false)\n',
    caughtBy: [cliTest('server/volume', 'another process has put in place')],
  },
  {
    fault: 'a replica starts again on a store that a participant has shown to be old',
    package: 'cli',
    code: 'if (isMarkedOutdated(path)) throw new OutdatedStoreError(path)\n  const identity',
    replacement: 'const identity',
    caughtBy: [cliTest('replica/process', 'and does not start again')],
  },
  {
    fault: 'a lone replica keeps leading on an old copy of its store',
    package: 'coordinator',
    code: "if (event.kind === 'outdatedStore') this.#retire()",
    replacement: '',
    caughtBy: [attack('lost-stores', 'does not abort half of a committed transaction')],
  },
  {
    fault: 'a participant can stop a group of three',
    package: 'coordinator',
    code: 'replica.membership().voters.length > 1 || findNewer()',
    replacement: 'findNewer()',
    caughtBy: [attack('lost-stores', 'a group of three with a branch from a later epoch')],
  },
  {
    fault: 'the branches of a replaced group are not reported',
    package: 'participant',
    code: 'parseGroupId(own).name === name || ',
    replacement: '',
    caughtBy: [attack('lost-stores', 'that a new one has replaced')],
  },
  {
    fault: 'the branches of a second group are reported although it answers',
    package: 'participant',
    code: 'this.#answeredAtMs.get(id) ?? sinceMs',
    replacement: 'sinceMs',
    caughtBy: [attack('lost-stores', 'has stopped answering')],
  },
  {
    fault: 'a connection forgets the servers that were down at first',
    package: 'runtime',
    code: 'restoreServers(connection, access.addresses)',
    replacement: '',
    caughtBy: [test('runtime/nats-bus', 'that was down when it connected')],
  },
]
