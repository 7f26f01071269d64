// MariaDB commits in two steps, and recovery completes such a commit only if the journal has its row. So an attempt
// that commits alone writes one too (rule R43). The row has no use after the commit.
//
// Floors cannot delete these rows: a service that has only schedules gets no horizons, and a call may outlive its
// group. So their ids belong to a group that does not exist, and the instances delete them by themselves. Their state
// is `attempt`, so that snapshots do not take that group for a real one, also in instances of 0.13.0.
import { randomBytes } from 'node:crypto'
import {
  digestOf,
  type Epoch,
  groupId,
  groupName,
  makeId,
  makeIncarnation,
  noBranches,
  ownerName,
  type ParticipantName,
} from '@verdict/protocol'
import { timers } from '@verdict/runtime'
import { inRootContext } from '@verdict/runtime/internal'
import type { Connection } from '../connection/connection.ts'
import { operations } from '../tracing.ts'
import { deletePage } from './floor.ts'

const idParts = {
  group: groupName('attempts'),
  incarnation: makeIncarnation(new Uint8Array(8)),
  epoch: 0 as Epoch,
  owner: ownerName('verdict'),
  mark: 'once',
} as const

const group = groupId(idParts.group, idParts.incarnation)

/** The ids of a group begin with its own id and `_`, and a backtick is the next character. */
const idRange = { after: `${group}_`, before: `${group}\`` }

/** Rows are collected for this long, so that busy jobs share one deletion. */
const deletionDelayMs = 1_000

/** The deletion names each row, so this limits the size of its statement. */
const rowsPerPage = 250

/** Writes the row in the attempt's transaction. No other service depends on its commit, so it passes no gate. */
export function insertAttemptRow(connection: Connection, participant: ParticipantName, xa: string): Promise<number> {
  const id = makeId(idParts, randomBytes(12))
  return connection.change(
    `insert into ${connection.database}.verdict_branch (id, participant, state, mode, digest, xa, history)
      values (?, ?, 'attempt', 'lone', ?, ?, ?)`,
    [id, participant, digestOf(id, noBranches), xa, connection.history],
    operations.insertRow,
  )
}

/** Deletes a page of the committed rows of a participant's attempts. Returns whether there may be more. */
export async function deleteAttemptRows(connection: Connection, participant: ParticipantName): Promise<boolean> {
  return (await deletePage(connection, participant, idRange, rowsPerPage)).length === rowsPerPage
}

/** Deletes the rows of attempts soon after one has ended, including those that other instances have left. */
export class AttemptRowCleanup {
  readonly #deletePage: () => Promise<boolean>
  #timer: ReturnType<typeof timers.setTimeout> | undefined
  #isStopped = false

  /** @param deletePage runs `deleteAttemptRows` */
  constructor(deletePage: () => Promise<boolean>) {
    this.#deletePage = deletePage
  }

  schedule(): void {
    if (this.#isStopped) return
    this.#timer ??= inRootContext(() => timers.setTimeout(() => void this.#run(), deletionDelayMs).unref())
  }

  stop(): void {
    this.#isStopped = true
    if (this.#timer !== undefined) timers.clearTimeout(this.#timer)
  }

  async #run(): Promise<void> {
    this.#timer = undefined
    // The health check reports a database that fails, and the next attempt schedules another deletion.
    let hasMore = true
    while (hasMore && !this.#isStopped) hasMore = await this.#deletePage().catch(() => false)
  }
}
