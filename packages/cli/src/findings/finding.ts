/**
 * `act`: an operator is needed. `wait`: it may end by itself, and has not blocked work for long. `notice`: transactions
 * do not commit, which may be intended, so it changes no exit code by default. `well`: there is nothing to do.
 */
export type Level = 'act' | 'wait' | 'notice' | 'well'

/** One fact about a group, with the answers that an operator needs first. */
export interface Finding {
  /** Identifies the finding for as long as it lasts. */
  readonly key: string
  /**
   * The key under which a later rule reports the same problem in fewer words. Only `verdict doctor` shows that version.
   */
  readonly replaces?: string
  readonly level: Level
  /** Something could not be checked, so it may or may not be a problem. The level is `wait`. */
  readonly isUnknown?: true
  /**
   * It may follow from an error that the service has found in its database. The advice for that error then replaces its
   * own.
   */
  readonly isSymptom?: true
  /** A broken link between servers may be its cause, so it does not blame the service. */
  readonly isLinkSymptom?: true
  /** Commands print `blocked` too, because the summary does not say whether commits are affected. */
  readonly showsImpact?: true
  /** Scripts get it as a notice, whatever its level is. */
  readonly mayBeIntended?: true
  /** The services whose health it affects. */
  readonly services?: readonly string[]
  readonly summary: string
  /** For how long it has lasted, if that is known. */
  readonly sinceMs?: number
  /** A message from a service or its database. It may contain any characters. */
  readonly quote?: { readonly by: string; readonly text: string }
  /** Whether data are at risk. */
  readonly data?: string
  /** What does not continue meanwhile. */
  readonly blocked?: string
  /** What happens without an operator. */
  readonly recovery?: string
  /** What an operator can safely do. */
  readonly action: string
  readonly command?: SuggestedCommand
  /** Warns against an action that seems helpful but does harm. */
  readonly warning?: string
  /** The path of the page that explains what to do, from the root of the package. */
  readonly manual?: string
}

/** A command that can be copied. It lacks `--yes`, so it first shows what it would change. */
export interface SuggestedCommand {
  readonly text: string
  /** What it changes, and what it does not. */
  readonly effect: string
  /** What it is about, if it is an operator command. */
  readonly about?: Subject
}

/** A transaction by its id, or a service by its name with its store or its deferred calls. */
export interface Subject {
  readonly kind: 'transaction' | 'store' | 'calls' | 'service'
  readonly name: string
  /** Narrows deferred calls down to one call, or to those in one state. */
  readonly only?: { readonly key: string } | { readonly state: 'failed' | 'waiting' }
}

/**
 * Shorter outages are not reported as problems, because a restart, a reconnect or an election usually takes less time.
 */
export const gracePeriodMs = 3_000

/** An outcome that is older is late: transactions usually end within milliseconds. */
export const lateMs = 30_000

/**
 * A prepared branch that has held its locks for longer needs an operator, because a restart or a deployment takes less
 * time. The alerts `VerdictNotSettled` and `VerdictInDoubt` use the same age.
 */
export const urgentBranchMs: number = 5 * 60_000

/** A deferred call that has been due for longer needs an operator. The alert `VerdictCallsWait` uses the same age. */
export const urgentCallMs: number = 10 * 60_000

/**
 * A lock that others wait for needs an operator once it has been held for longer, because that outlasts any daily job.
 */
export const urgentLockMs: number = 24 * 3_600_000

/** This warning applies as long as the group exists. See docs/operate/runbooks/in-doubt.md. */
export const manualFinishWarning =
  'Do not commit or roll back prepared transactions manually, because their outcome may already be decided.'

/** The summary as commands print it. */
export function headlineOf({ summary, blocked, showsImpact }: Finding): string {
  return showsImpact ? `${summary} ${blocked}` : summary
}

/** `1 transaction`, `1,200 transactions`. */
export function count(number: number, one: string): string {
  return `${number.toLocaleString('en')} ${one}${number === 1 ? '' : 's'}`
}

/** `n1`, `n1 or n2`, `n1, n2 or n3`. */
export function list(names: readonly string[], word: 'and' | 'or'): string {
  return names.length < 2 ? names.join('') : `${names.slice(0, -1).join(', ')} ${word} ${names.at(-1)}`
}

/**
 * The steps for a service that is not running, although transactions wait for it.
 * @param id the oldest of these transactions, if the leader has listed it
 */
export function awaitedAdvice(
  participant: string,
  id: string | undefined,
  isRetired: boolean,
): Pick<Finding, 'action' | 'command'> {
  const recover = `by running \`verdict service recover ${participant} --database URL\` with its token`
  const action = isRetired
    ? `Unless you have done so, apply the outcomes ${recover}. That frees the rows, but confirms nothing to the group. To end this finding, record a manual repair for each transaction afterwards.`
    : `Start ${participant} or its database. If both are running, check the service's log for the cause, such as a missing NATS permission. If ${participant} cannot start, free its rows ${recover}. This finding then remains until ${participant} returns. If it never will, or if its database is permanently lost, record a manual repair for each transaction.`
  if (id === undefined) return { action }
  const about = { kind: 'transaction', name: id } as const
  const command = isRetired
    ? {
        text: resolveCommand(id, participant),
        effect: `Stops waiting for ${participant} in the oldest transaction, and changes no data. Without \`--yes\` it only shows the transaction.`,
      }
    : {
        text: `verdict txn show ${id}`,
        effect: `Changes nothing. Shows the oldest transaction that waits for ${participant}.`,
      }
  return { action, command: { ...command, about } }
}

/** Precedes a manual repair for services that have not confirmed an outcome. */
export function recoverFirstAdvice(participants: readonly string[]): string {
  const name = participants.length === 1 ? participants[0] : 'SERVICE'
  return `If ${list(participants, 'or')} is down but its database still exists, first run \`verdict service recover ${name} --database URL\`. Otherwise its branch stays prepared, and its changes are missing.`
}

export function resolveCommand(id: string, participant: string): string {
  return `verdict txn resolve ${id} --participant ${participant} --by NAME --because TEXT`
}

/** Precedes the advice for branches of another group, which would be harmful for a copy. */
export const copyAdvice: string =
  'If this database is a copy from another environment, never connect it to that group: follow docs/operate/runbooks/in-doubt.md#copies-of-a-database.'
