import { describeAge, leaderStatus } from '@verdict/admin'
import {
  groupName,
  type HazardKind,
  isOpen,
  type Outcome,
  type StatusReport,
  type TroubleKind,
} from '@verdict/protocol'
import type { Command } from 'commander'
import { type CommandContext, print } from '../command-context.ts'
import { table } from '../terminal/table.ts'
import type { Paint } from '../terminal/terminal.ts'
import { type GroupOptions, withGroupOptions } from './options.ts'
import { program } from './start-command.ts'
import { describeId, tooLarge } from './transaction-list.ts'

/** Defines `verdict hazards`. */
export function defineHazardsCommand(command: Command, context: CommandContext): void {
  withGroupOptions(command).action(async (options: GroupOptions) => {
    const name = groupName(options.group)
    const report = await context.withGroupClient(options, (client) => leaderStatus(client, name))
    const listed = hazardList(report, context.wallMs())
    print(context, options.json, listed, (found) => describeHazards(found, context.terminal.paint))
    if (!options.json) context.terminal.err(adviseOn(listed))
  })
}

/** What `verdict hazards --json` prints. */
export interface HazardList {
  readonly group: string
  /**
   * Number of transactions with an open hazard, counted up to 1,000; `hazards` lists the hazards of at most 50
   * transactions.
   */
  readonly hazardous: number
  readonly hazards: readonly {
    readonly id: string
    /** The label that the client gave the transaction (`about`), or null. */
    readonly about: string | null
    readonly outcome: Outcome
    readonly decidedAt: string
    readonly ageMs: number
    readonly participant: string
    readonly kind: HazardKind
    readonly note: string
  }[]
  /** Number of transactions that are stuck now; `troubles` lists the 50 that have been stuck longest. */
  readonly troubled: number

  readonly troubles: readonly {
    readonly id: string
    /**
     * The label that the client gave the transaction, or null: only the listed transactions that are decided and not
     * settled have it.
     */
    readonly about: string | null
    /** Null if the leader itself fails to handle the transaction. */
    readonly participant: string | null
    readonly kind: TroubleKind
    readonly ageMs: number
    readonly note: string
  }[]
}

function hazardList(report: StatusReport, nowMs: number): HazardList {
  const { group, hazardous, withHazards, inDoubt, troubles, troubled = troubles.length } = report
  return {
    group,
    hazardous,
    hazards: withHazards.flatMap(({ id, about = null, outcome, decidedAtMs, hazards }) =>
      hazards.filter(isOpen).map(({ participant, kind, note }) => ({
        id,
        about,
        outcome,
        decidedAt: new Date(decidedAtMs).toISOString(),
        ageMs: Math.max(0, nowMs - decidedAtMs), // the clocks of two machines differ
        participant,
        kind,
        note,
      })),
    ),
    troubled,
    troubles: troubles.map(({ id, participant, kind, ageMs, note }) => ({
      id,
      about: inDoubt.find((each) => each.id === id)?.about ?? null,
      participant: participant ?? null,
      kind,
      ageMs,
      note,
    })),
  }
}

function describeHazards(list: HazardList, paint: Paint): string {
  const { group, hazardous, hazards, troubled, troubles } = list
  const isCut = (hazardous > 0 && hazards.length === 0) || troubles.length < troubled
  const title = `group ${group}: ${hazardous} with an open hazard, ${troubled} in trouble\n${isCut ? `${tooLarge}\n` : ''}`
  const hazardRows = hazards.map(({ id, about, outcome, ageMs, participant, kind, note }) => [
    describeId(id, about),
    outcome,
    describeAge(ageMs),
    participant,
    { text: kind, style: 'red' } as const,
    note,
  ])
  const troubleRows = troubles.map(({ id, about, participant, kind, ageMs, note }) => [
    describeId(id, about),
    participant ?? '-',
    { text: kind, style: 'yellow' } as const,
    describeAge(ageMs),
    note,
  ])
  return [
    title,
    hazards.length === 0 ? '' : `\n${table(hazardColumns, hazardRows, paint)}`,
    troubles.length === 0 ? '' : `\n${table(troubleColumns, troubleRows, paint)}`,
  ].join('')
}

const fixes: Readonly<Record<TroubleKind, string>> = {
  quarantined:
    'check whether other participants have applied the transaction. If none has, allow the rollback with `verdict txn resolve`',
  failing: 'fix the error in the note. The participant keeps retrying',
  overdue:
    'check with `verdict status` that the group has a leader. After a restore, also run `verdict group reconcile`',
  poisoned:
    "this is a bug, and the error is in the process's log. After you upgrade, `verdict txn retry` retries the transaction immediately",
}

/** Advice for each kind that is listed. */
function adviseOn({ hazards, troubles }: HazardList): string {
  const kinds = [...new Set(troubles.map(({ kind }) => kind))]
  const repairing = `To resolve a hazard, first check whether the participant is connected to the wrong database. If so, correct its address, and the prepared branch will commit.
Otherwise repair its data manually. In either case, record what you did:
  ${program()} txn resolve ID --participant NAME --by NAME --because TEXT --yes
`
  const advice = [hazards.length === 0 ? '' : repairing, ...kinds.map((kind) => `${kind}: ${fixes[kind]}\n`)].join('')
  return advice && `\n${advice}`
}

const hazardColumns = [
  { title: 'TRANSACTION' },
  { title: 'OUTCOME' },
  { title: 'AGE', align: 'right' },
  { title: 'PARTICIPANT' },
  { title: 'HAZARD' },
  { title: 'NOTE' },
] as const

const troubleColumns = [
  { title: 'TRANSACTION' },
  { title: 'PARTICIPANT' },
  { title: 'TROUBLE' },
  { title: 'FOR', align: 'right' },
  { title: 'NOTE' },
] as const
