import { maxIdsPerMessage, type OwnerName, type ParticipantName } from '@verdict/protocol'
import {
  type AbortExample,
  type ActivityReport,
  type ActivitySummary,
  type CommitProgress,
  historyMs,
  otherAborts,
} from '@verdict/protocol/internal'
import { BoundedMap } from '@verdict/runtime/internal'

/** A client that has been silent for this long has probably been removed. */
const forgottenMs = 3_600_000

/** A client counts as active from this number of reports on, which a short script does not reach. */
const activeReports = 4

/** The usual pause of a client is the mean over this many reports. */
const keptReports = 20

/** Codes that a finding lists. Further ones are counted as `otherAborts`. */
const maxCodes = 5

/** Examples of each code. */
const examplesPerCode = 5
/** Examples of all codes, which must fit into the status of the leader. */
const maxExamples = 128

/** The results since the last commit. */
class Progress {
  readonly #uncommitted = new Map<string, number>()
  #committedAtMs: number | undefined
  atMs = 0
  /** When the latest reports of a client arrived. */
  reportsAtMs: readonly number[] = []

  commit(): void {
    this.#uncommitted.clear()
    this.#committedAtMs = this.atMs
  }

  abort(code: string, count: number): void {
    // A transaction in doubt may have committed, so it must not pass for an abort.
    const fits = code === 'in-doubt' || this.#uncommitted.has(code) || this.#uncommitted.size < maxCodes
    const key = fits ? code : otherAborts
    if (count > 0) this.#uncommitted.set(key, count + (this.#uncommitted.get(key) ?? 0))
  }

  read(nowMs: number): CommitProgress {
    return {
      uncommitted: [...this.#uncommitted]
        .map(([code, count]) => ({ code, count }))
        .toSorted((one, other) => other.count - one.count),
      quietMs: Math.round(nowMs - this.atMs),
      ...(this.#committedAtMs !== undefined && { committedMs: Math.round(nowMs - this.#committedAtMs) }),
    }
  }
}

/**
 * Knows whether each client and each participant still commits. It treats all abort codes alike, so it also notices
 * faults that look like refusals.
 */
export class CommitHistory {
  readonly #clients = new BoundedMap<OwnerName, Progress>(maxIdsPerMessage)
  readonly #participants = new BoundedMap<ParticipantName, Progress>(maxIdsPerMessage)
  /** The oldest comes first. */
  readonly #examples: (AbortExample & { readonly owner: OwnerName; readonly atMs: number })[] = []

  add(nowMs: number, owner: OwnerName, report: ActivityReport): void {
    const {
      logged,
      onePhase,
      readOnly,
      inDoubt,
      aborts,
      commits,
      examples = [],
      abortsAfterCommit = [],
      isLast,
    } = report
    const hasCommitted = logged + onePhase + readOnly > 0
    const hasResults = hasCommitted || inDoubt > 0 || aborts.length > 0
    const client = hasResults ? touch(this.#clients, owner, nowMs) : this.#clients.get(owner)
    if (client === undefined) return
    if (isLast) client.reportsAtMs = []
    else if (hasResults) client.reportsAtMs = [...client.reportsAtMs, nowMs].slice(-keptReports)
    if (hasCommitted) client.commit()
    else client.abort('in-doubt', inDoubt)
    const committed = new Set(commits.map(({ participant }) => participant))
    for (const participant of committed) touch(this.#participants, participant, nowMs).commit()
    for (const [at, { participant, code, count }] of aborts.entries()) {
      // A client omits the list if no abort has followed its last commit.
      const later = abortsAfterCommit[at] ?? 0
      client.abort(code, hasCommitted ? later : count)
      if (participant !== undefined)
        touch(this.#participants, participant, nowMs).abort(code, committed.has(participant) ? later : count)
    }
    for (const example of examples) {
      const isSame = ({ code }: AbortExample): boolean => code === example.code
      if (this.#examples.filter(isSame).length >= examplesPerCode)
        this.#examples.splice(this.#examples.findIndex(isSame), 1)
      if (this.#examples.push({ ...example, owner, atMs: nowMs }) > maxExamples) this.#examples.shift()
    }
  }

  summary(nowMs: number): Required<Pick<ActivitySummary, 'clients' | 'refusing' | 'examples'>> {
    return {
      clients: [...this.#clients]
        .map(([owner, progress]) => ({ owner, ...progress.read(nowMs), ...usualPause(progress) }))
        .filter(({ quietMs }) => quietMs < forgottenMs),
      refusing: [...this.#participants]
        .map(([participant, progress]) => ({ participant, ...progress.read(nowMs) }))
        .filter(({ uncommitted, quietMs }) => uncommitted.length > 0 && quietMs < historyMs),
      examples: this.#examples
        .map(({ atMs, ...example }) => ({ ...example, ageMs: Math.round(nowMs - atMs) }))
        .filter(({ ageMs }) => ageMs < historyMs)
        .toReversed(),
    }
  }
}

function usualPause({ reportsAtMs, atMs }: Progress): { readonly pauseMs?: number } {
  const [firstMs = atMs] = reportsAtMs
  return reportsAtMs.length < activeReports ? {} : { pauseMs: Math.round((atMs - firstMs) / (reportsAtMs.length - 1)) }
}

/** Returns the progress of a client or participant that has a new result. */
function touch<K>(all: BoundedMap<K, Progress>, key: K, nowMs: number): Progress {
  const progress = all.get(key) ?? new Progress()
  if (nowMs - progress.atMs >= forgottenMs) progress.reportsAtMs = []
  progress.atMs = nowMs
  all.set(key, progress)
  return progress
}
