import {
  CommandError,
  type GroupClient,
  type KnownGroup,
  noReplyError,
  requestMembers,
  requestStatus,
} from '@verdict/admin'
import type { StatusReport } from '@verdict/protocol'

/** What `verdict group upgrade --json` prints. */
export interface UpgradedGroup {
  readonly group: string
  /** The group's format before the command. `format` is the format after it. */
  readonly before: number
  readonly format: number
}

/**
 * Raises the group's format to the newest one that all its replicas read. A replica that does not read it could never
 * start again with its old version, so all of them have to reply first.
 * @throws CommandError
 */
export async function upgradeGroup(
  client: GroupClient,
  known: KnownGroup & { readonly leader: string },
): Promise<UpgradedGroup> {
  const { group, leader } = known
  const { voters, learners } = await requestMembers(client, known)
  const reports = await requestAllReports(client, { group, replicas: [...voters, ...learners] })
  const before = reports.find(({ replica }) => replica === leader)?.format ?? 1
  const to = Math.min(...reports.map(({ newestFormat = 1 }) => newestFormat))
  const ahead = reports.filter(({ newestFormat = 1 }) => newestFormat > to)
  if (to <= before && ahead.length > 0) {
    const behind = reports.filter((report) => !ahead.includes(report))
    throw new CommandError(
      'unsafe',
      `Nothing was changed, because ${describe(behind)} would stop if the format were raised. First upgrade to the release of ${describe(ahead)}.`,
    )
  }
  if (to <= before) return { group, before, format: before }
  const reply = await client.sendOrder(group, { type: 'upgrade', to }, 'upgraded')
  if (reply !== undefined) return { group, before, format: reply.message.format }
  const advice = 'The format may have been raised. Check with `verdict status`, or repeat the command.'
  throw noReplyError(client, group, 'unknown', advice)
}

async function requestAllReports(client: GroupClient, { group, replicas }: KnownGroup): Promise<StatusReport[]> {
  const reports = await Promise.all(replicas.map((replica) => requestStatus(client, group, replica)))
  const silent = replicas.filter((_, index) => reports[index] === undefined)
  if (silent.length === 0) return reports.filter((report) => report !== undefined)
  throw new CommandError(
    'unsafe',
    `${silent.join(', ')} did not answer within ${client.timeoutMs / 1000} s, so the supported formats are unknown and nothing was changed. ` +
      'Start every replica of the group with the new release. If a replica is permanently lost, remove it with `verdict group remove`.',
  )
}

function describe(reports: readonly StatusReport[]): string {
  return reports
    .map(({ replica, version, newestFormat = 1 }) => `${replica} (release ${version}, format ${newestFormat})`)
    .join(', ')
}
