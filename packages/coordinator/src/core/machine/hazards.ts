import {
  type Decision,
  type DecisionRecord,
  type HazardKind,
  isOpen,
  type ParticipantName,
  type RecordedHazard,
  type Resolution,
} from '@verdict/protocol'

/**
 * Whether a branch with this vote receives the outcome. Branches that have ended with their own vote do not (rule R8).
 */
export function receivesOutcome(
  { outcome }: Pick<Decision, 'outcome'>,
  vote: Decision['branches'][number]['vote'],
): boolean {
  return vote === 'prepared' || (outcome === 'aborted' && vote === 'unknown')
}

/**
 * Whether a branch that receives the outcome is known to have been opened: its participant has sent a token. A one-shot
 * has none until it has voted, and its participant may not even exist.
 */
export function isHolder(decision: Pick<Decision, 'outcome'>, { vote, token }: Decision['branches'][number]): boolean {
  return token !== undefined && receivesOutcome(decision, vote)
}

/**
 * The hazards of a record after an operator has repaired a participant's branch (rule R16): its open ones are resolved.
 * If it has none and has not acknowledged, `never-acknowledged` is added as resolved. Undefined when there is nothing
 * to resolve. With `kinds` no other hazards are resolved, however late the command arrives.
 */
export function resolvedHazards(
  record: DecisionRecord,
  participant: ParticipantName,
  resolved: Resolution,
  kinds?: readonly HazardKind[],
): RecordedHazard[] | undefined {
  const open = record.hazards.filter((hazard) => hazard.participant === participant && isOpen(hazard))
  if (open.length > 0) {
    const selected = open.filter(({ kind }) => kinds?.includes(kind) ?? true)
    if (selected.length === 0) return undefined
    return record.hazards.map((hazard) => (selected.includes(hazard) ? { ...hazard, resolved } : hazard))
  }
  if (kinds?.includes('never-acknowledged') === false) return undefined
  const isAwaited = record.branches.some(
    (branch) => branch.participant === participant && receivesOutcome(record, branch.vote),
  )
  if (record.settled || !isAwaited || isResolved(record, participant)) return undefined
  const note = `Nobody has seen that it is ${record.outcome} there.`
  return [...record.hazards, { participant, kind: 'never-acknowledged', note, resolved }]
}

/** Whether an operator has resolved all hazards of a participant's branch, so that no acknowledgement is awaited. */
export function isResolved({ hazards }: DecisionRecord, participant: ParticipantName): boolean {
  const branchHazards = hazards.filter((hazard) => hazard.participant === participant)
  return branchHazards.length > 0 && !branchHazards.some(isOpen)
}

/** Whether a hazard of these kinds was resolved, whatever else is open. */
export function wasResolved(
  { hazards }: DecisionRecord,
  participant: ParticipantName,
  kinds: readonly HazardKind[],
): boolean {
  return hazards.some((hazard) => hazard.participant === participant && kinds.includes(hazard.kind) && !isOpen(hazard))
}

/** Whether a participant's branch has an open hazard. */
export function isHazardous({ hazards }: DecisionRecord, participant: ParticipantName): boolean {
  return hazards.some((hazard) => hazard.participant === participant && isOpen(hazard))
}
