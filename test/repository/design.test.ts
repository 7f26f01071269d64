import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'

const raft = join(import.meta.dirname, '..', '..', 'packages', 'raft')

/** The rules of Raft: the function or type of each cites its section of the paper or of the dissertation. */
const citations = [
  ['step.ts', 'receive', 'paper, section 5.1'],
  ['step.ts', 'receive', 'dissertation, section 4.2.3'],
  ['step.ts', 'step', 'dissertation, section 10.2.1'],
  ['election.ts', 'countOwnVote', 'paper, section 5.2'],
  ['election.ts', 'startLeading', 'paper, sections 5.4.2 and 8'],
  ['append.ts', 'take', 'paper, section 5.3'],
  ['follower.ts', 'receiveHeartbeat', 'paper, figure 2'],
  ['quorum.ts', 'reachedByVoters', 'dissertation, section 4.2.2'],
  ['membership-change.ts', 'advanceMemberships', 'dissertation, section 4.2.2'],
  ['election.ts', 'receiveRequestVote', 'paper, sections 5.2 and 5.4.1'],
  ['log.ts', 'isUpToDate', 'paper, section 5.4.1'],
  ['log.ts', 'lastPossibleMatch', 'paper, section 5.3'],
  ['state.ts', 'send', 'paper, section 5.1'],
  ['follower.ts', 'follow', 'paper, section 5.2'],
  ['state.ts', 'drawElectionTimeoutMs', 'paper, section 5.2'],
  ['append.ts', 'receiveAppend', 'paper, section 5.3'],
  ['replication.ts', 'appendOwn', 'paper, section 5.3'],
  ['quorum.ts', 'reachedByMajority', 'paper, section 5.3'],
  ['apply-committed.ts', 'applyCommitted', 'paper, section 5.3'],
  ['replication.ts', 'advanceCommitIndex', 'paper, section 5.4.2, figure 8'],
  ['failure-detector.ts', 'hasLiveLeader', 'dissertation, section 4.2.3'],
  ['failure-detector.ts', 'checkQuorum', 'dissertation, section 6.2'],
  ['read-index.ts', 'requestRead', 'dissertation, section 6.4'],
  ['transfer.ts', 'requestTransfer', 'dissertation, section 3.10'],
  ['pre-vote.ts', 'startPreVote', 'dissertation, section 9.6'],
  ['replication.ts', 'replicate', 'dissertation, section 10.2.2'],
  ['membership-change.ts', 'adopt', 'dissertation, section 4.1'],
  ['membership.ts', 'changed', 'dissertation, section 4.1, figure 4.3'],
  ['membership-change.ts', 'proposeChange', 'dissertation, section 4.1'],
  ['membership-change.ts', 'isCaughtUp', 'dissertation, section 4.2.1'],
  ['election.ts', 'mayCampaign', 'dissertation, section 4.2.2, figure 4.6'],
  ['disk.ts', 'nextCompaction', 'paper, section 7'],
  ['state-image-send.ts', 'startStateImage', 'paper, section 7'],
  ['state-image-receive.ts', 'receiveStateImageChunk', 'paper, section 7, figure 13'],
  ['state-image.ts', 'StateImageHeader', 'paper, section 7'],
] as const

test.each(citations)('in %s, %s cites the %s', (file, name, section) => {
  expect(commentOf(name, sourceOf(file))).toContain(section)
})

function sourceOf(file: string): string {
  const paths = globSync(`src/**/${file}`, { cwd: raft })
  expect(paths, `the file ${file}`).toHaveLength(1)
  return readFileSync(join(raft, paths[0] ?? ''), 'utf8')
}

/** The comment right before a function or type, on one line. */
function commentOf(name: string, source: string): string {
  const before = source.slice(0, source.search(new RegExp(`^(export )?(function|interface) ${name}\\b`, 'm')))
  const [, comment = ''] = /\/\*\*((?:(?!\*\/)[\s\S])*)\*\/\n$/.exec(before) ?? []
  return comment.replaceAll(/\s+(\* )?/g, ' ')
}
