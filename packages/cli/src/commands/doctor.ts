import { groupIdOf } from '@verdict/coordinator'
import { groupName, type StatusReport } from '@verdict/protocol'
import type { Command } from 'commander'
import { type CommandContext, print } from '../command-context.ts'
import type { Check, CheckFinding, Examination, NatsFacts } from '../findings/check.ts'
import { judge } from '../findings/diagnose.ts'
import { count, type Finding } from '../findings/finding.ts'
import { clockCheck, diskCheck, memberCheck, natsCheck, versionCheck } from '../findings/group-checks.ts'
import { leaderReport, observe } from '../findings/observation.ts'
import { databaseCheck, orphanCheck, waitingCheck } from '../findings/store-checks.ts'
import { examineDatabase } from '../requests/database.ts'
import { findReplicas } from '../requests/group.ts'
import type { GroupClient } from '../requests/group-client.ts'
import { requestInstances } from '../requests/instances.ts'
import { readKeys } from '../requests/keys.ts'
import { readManifest } from '../requests/manifest.ts'
import { requestReports } from '../requests/reports.ts'
import { CommandError, exitCodes } from '../terminal/exit-codes.ts'
import type { Paint } from '../terminal/terminal.ts'
import { type GroupOptions, list, withGroupOptions } from './options.ts'

/** Locks that are looked at. More at a time are rarely held for an hour. */
const maxLocks = 500

interface DoctorOptions extends GroupOptions {
  readonly manifest?: string
  readonly database?: readonly string[]
  readonly strict?: true
}

/** What `verdict doctor --json` prints. */
export interface DoctorReport {
  /** The problems that were found. Those that need an operator come first. */
  readonly findings: readonly CheckFinding[]
  /** Checks that found no problem. */
  readonly passed: readonly string[]
  /** Checks that were skipped because no data was available. */
  readonly skipped: readonly string[]
}

/** Adds `verdict doctor`. */
export function addDoctorCommand(commands: Command, context: CommandContext): void {
  withGroupOptions(commands.command('doctor'))
    .description('check for current and upcoming problems and suggest fixes; changes nothing')
    .option('--strict', 'also exit with 1 if there are only findings that can wait')
    .option('--manifest <file>', "the group's manifest, instead of --group")
    .option(
      '--database <variables...>',
      'environment variables with the URLs of more PostgreSQL databases to check, for example of a service that does not start',
      variableNames,
    )
    .addHelpText(
      'after',
      '\nExits with 0 if no action is needed, 1 if action is needed, ' +
        'and 4 if NATS or the group is unreachable.\n\nExamples:\n  verdict doctor --strict\n  verdict doctor --database ORDERS_DATABASE_URL',
    )
    .action(async (options: DoctorOptions) => {
      const databases = await Promise.all((options.database ?? []).map(examineDatabase))
      const group = await look(context, options)
      const isUnseen = group instanceof CommandError
      const seen: Examination = { ...(isUnseen ? { atMs: context.wallMs(), replicas: [] } : group), databases }
      const report = reportOf(seen, isUnseen ? unseen(group) : judge(seen).flatMap(fromJudge))
      print(context, options.json, report, (shown) => describe(shown, context.terminal.paint))
      if (seen.replicas.every((replica) => replica.report === undefined))
        throw new CommandError('unavailable', 'The state of the group is unknown.')
      const pressing = report.findings.filter(({ level }) => level === 'act' || options.strict)
      if (pressing.length > 0)
        throw new CommandError(
          'failure',
          `${count(pressing.length, 'finding')} ${pressing.length === 1 ? 'needs' : 'need'} action.`,
        )
    })
}

/** Looks at the group. Returns the error if it cannot be seen from here. */
async function look(context: CommandContext, options: DoctorOptions): Promise<Examination | CommandError> {
  const name = groupName(options.group)
  const manifest = options.manifest === undefined ? undefined : readManifest(options.manifest)
  try {
    return await context.withGroupClient(options, async (client) => {
      const known = manifest && { group: groupIdOf(manifest), replicas: manifest.replicas }
      const group = known ?? (await findReplicas(client, name))
      const observed = observe(await requestReports(client, group), context.wallMs())
      const leader = leaderReport(observed)
      return { ...observed, nats: natsFacts(client), ...(leader && (await askLeader(client, leader))) }
    })
  } catch (error) {
    if (error instanceof CommandError && error.exitCode === exitCodes.unavailable) return error
    throw error
  }
}

/** What only the leader knows. Empty if it does not reply any more: the rest is worth showing all the same. */
async function askLeader(
  client: GroupClient,
  { group, replica }: StatusReport,
): Promise<Pick<Examination, 'instances' | 'locks'>> {
  try {
    const [instances, locks] = await Promise.all([
      requestInstances(client, group, replica),
      readKeys(client, group, 'lock', undefined, maxLocks),
    ])
    return { locks, ...(instances && { instances }) }
  } catch (error) {
    if (error instanceof CommandError) return {}
    throw error
  }
}

function natsFacts({ world: { bus } }: GroupClient): NatsFacts {
  const { maxPayloadBytes } = bus
  const certificateEndsMs = bus.certificateEndsMs?.()
  return { maxPayloadBytes, ...(certificateEndsMs !== undefined && { certificateEndsMs }) }
}

/** @param judged what blocks now, which comes first */
function reportOf(seen: Examination, judged: readonly CheckFinding[]): DoctorReport {
  const { findings, ...others }: CheckResults = examine(seen)
  const all = [...judged, ...findings]
  const of = (level: CheckFinding['level']): readonly CheckFinding[] => all.filter((each) => each.level === level)
  return { findings: [...of('act'), ...of('wait')], ...others }
}

/** What blocks now, in the form of a check. */
function fromJudge({ key, level, sentence, said, you, command, never }: Finding): readonly CheckFinding[] {
  if (level === 'well') return []
  const finding = said === undefined ? sentence : `${sentence} ${said.by}: "${said.text}"`
  const cure = [you, command && `\`${command.text}\``, never].filter((part) => part !== undefined).join(' ')
  return [{ key, level, finding, cure }]
}

function unseen({ message }: CommandError): readonly CheckFinding[] {
  return [{ key: 'unseen', level: 'act', finding: 'The group is unreachable from this machine.', cure: message }]
}

/** Reads names of variables. An address may have a password, which the list of processes would show. */
function variableNames(text: string, others: readonly string[] = []): readonly string[] {
  const names = list(text)
  if (names.every((name) => /^[a-z_]\w*$/i.test(name))) return [...others, ...names]
  throw new CommandError(
    'usage',
    '--database takes names of environment variables, such as ORDERS_DATABASE_URL, not URLs.',
  )
}

const marks = { act: { style: 'red', mark: '✗' }, wait: { style: 'yellow', mark: '!' } } as const

function describe({ findings, passed, skipped }: DoctorReport, paint: Paint): string {
  const lines = findings.map(({ level, finding, cure }) => {
    const { style, mark } = marks[level]
    return `${paint(style, mark)} ${finding}\n  ${cure}\n`
  })
  const good = passed.length === 0 ? '' : `${paint('green', '✓')} ${passed.join(', ')}\n`
  const open =
    skipped.length === 0 || passed.length === 0
      ? ''
      : `- skipped, because no data is available: ${skipped.join(', ')}\n`
  return `${lines.join('')}${good}${open}`
}

/** All checks, in the order in which they are shown. */
const checks: readonly Check[] = [
  natsCheck,
  memberCheck,
  versionCheck,
  clockCheck,
  diskCheck,
  databaseCheck,
  orphanCheck,
  waitingCheck,
]

/** What all checks have found. */
export interface CheckResults {
  /** Those that need an operator first. */
  readonly findings: readonly CheckFinding[]
  /** Checks that had something to look at, and found nothing. */
  readonly passed: readonly string[]
  /** Checks that had nothing to look at. */
  readonly skipped: readonly string[]
}

/** Looks for what an operator should change, though it may block nothing yet. `judge` finds what blocks now. */
export function examine(seen: Examination): CheckResults {
  const results = checks.map(({ name, look }) => ({ name, found: look(seen) }))
  const findings = results.flatMap(({ found = [] }) => found)
  return {
    findings: [...findings.filter(({ level }) => level === 'act'), ...findings.filter(({ level }) => level === 'wait')],
    passed: results.filter(({ found }) => found?.length === 0).map(({ name }) => name),
    skipped: results.filter(({ found }) => found === undefined).map(({ name }) => name),
  }
}
