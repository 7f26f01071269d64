import { outdatedStoreProblem } from '../replica/outdated-store.ts'
import type { Card } from './core/card.ts'
import type { Awaited, Problem } from './core/next-step.ts'

const manual = 'docs/operate/runbooks/server-stopped.md'

/** Says what has stopped a server, and what the operator has to do. */
export function describeProblem(problem: Problem, { name, group, replica = name }: Card, data: string): string {
  const restore = (from: string): string => `verdict group restore ${name} --from ${from} --folder ${data} --yes`
  // Each store has its own id. With a fixed name, `mv` would put the store inside that of an earlier restore, which
  // would then be restored instead.
  const aside = `${data}/${replica}-old`
  const fromOwnStore = `mv ${data}/${name} ${aside} && ${restore(aside)}`
  switch (problem.code) {
    case 'different-groups':
      return `The volumes of the servers belong to different groups: ${problem.groups.join(', ')}. This one belongs to ${group ?? 'none'}. Correct --peers or --data, or give the server of the wrong group an empty volume. See ${manual}.`
    case 'different-peers':
      return `The server ${problem.peer} has other names in --peers than this one. Start all servers with the same list. See ${manual}.`
    case 'same-name':
      return `Another running server is also named ${name}. Stop the one that should not run, such as the old machine after a replacement, or correct --name. See ${manual}.`
    case 'old-secret':
      return `All volumes are empty, but the secret is over an hour old or comes from a rotation, so a group may have existed. Check --data, and that the volumes are mounted. If they are lost, restore the group from a backup: ${restore('BACKUP')}. If this is the first start, replace the secret with the output of \`verdict secret --renew\`, which keeps all tokens valid. See ${manual}.`
    case 'earlier-group':
      return `All volumes are empty, but a service still uses the group ${problem.group}. Restore that group from a backup: ${restore('BACKUP')}. If it is no longer needed, stop that service. See ${manual}.`
    case 'unfit-volume':
      return `The volume ${data} is on ${problem.fileSystem}, which can lose decisions, so this server founds or joins no group. Set --data to a folder on a local disk. For a test, set NODE_ENV=test. See ${manual}.`
    case 'no-store':
      return `This volume has no store, and the group ${group} has no leader that could give it one. If most volumes are lost, restore the group on a server that still has its store, or from a backup: ${restore('BACKUP')}. If the group has never been used, empty all volumes. See ${manual}.`
    case 'no-manifest':
      return `${data}/${name} has a store of the group ${group}, but ${data}/manifest.json is missing. Copy that file from another server or from a backup. If \`verdict group restore\` was interrupted, move the store away and repeat the command. See ${manual}.`
    case 'lost-majority':
      return `The stores of ${problem.lost.join(' and ')} are gone, so the group has no majority. If their volumes can be mounted again, do that. If they are lost, restore the group from the newest remaining store, such as this one: ${fromOwnStore}. See ${manual}.`
    case 'different-voters':
      return `No leader answers, and the servers of the voters ${problem.absent.join(' and ')} have other stores or none. Check that every server has its latest volume, and not one that was replaced. Keep all volumes until you know which are current. See ${manual}.`
    case 'restored-beside-old': {
      const stores = ['The store of this server', `The store of ${problem.peer}`]
      const [restored, old] = problem.restored === 'own' ? stores : stores.toReversed()
      return `${restored} comes from the restore at ${new Date(problem.epoch * 1_000).toISOString()}. ${old} does not, so the two must not run together. If that restore was intended, give each server with a store from before it an empty volume. See ${manual}.`
    }
    case 'no-common-member':
      return `The stores of this server and of ${problem.peer} have no member in common. Either the group was restored, or one of them has missed the replacement of all members. Keep all volumes until you know which store is current. See ${manual}.`
    case 'outdated':
      return `${outdatedStoreProblem} On this server, run: ${fromOwnStore}`
  }
}

export function describeAwaited(awaited: Awaited): string {
  switch (awaited.code) {
    case 'all-peers':
      return `This volume has no store, and is waiting for ${awaited.peers.join(', ')}. Check that they run with the same secret, and that their ports are reachable.`
    case 'confirmation':
      return `Waiting for ${awaited.peers.join(', ')} to confirm that this volume is current. Check that they run.`
    case 'joining':
      return `Waiting for ${awaited.peers.join(', ')} to join the group. Check that they run, and read their logs.`
    case 'founder':
      return `All volumes are empty. ${awaited.name} founds the group after it has listened for services of an earlier one.`
    case 'former-self':
      return `Waiting until the leader finds that ${awaited.name}, the former replica of this server, is silent. If the old server still runs, stop it.`
    case 'leader':
      return 'Waiting for a leader of the group.'
  }
}

/** Describes a server that votes. While a group grows or shrinks, its voters and its peers differ in number. */
export function describeVoting({ replica, group, voters, peers }: Card): string {
  const voting = `Voting as ${replica} in ${group}, which has ${voters.length}`
  return voters.length > peers.length
    ? `${voting} voters, although --peers lists only ${peers.length}. To shrink the group, remove the replicas of the other servers with \`verdict group remove ID\`.`
    : `${voting} of ${peers.length} voters.`
}
