import type { DecisionRecord, Token } from '@verdict/protocol'
import { makerOf, type OpeningHistory } from './chain-operation.ts'
import type { Participant } from './participant-state.ts'
import type { Run } from './run.ts'

/** What is wrong with the delegated calls in a state, if anything is (rules C1 to C3, C6). */
export function violationOfChain(
  participants: readonly Participant[],
  record: DecisionRecord | undefined,
  runs: readonly Run[],
): string | undefined {
  for (const { histories } of participants) {
    for (const [token, history] of histories ?? []) {
      const what = violationOfOpening(token, history)
      if (what !== undefined) return what
    }
  }
  if (!isCommitted(participants, record, runs)) return undefined
  for (const { chain } of runs) {
    for (const participant of participants) {
      const taken = chain?.valuesOf.get(participant.name)
      const counted = countedOpening(participant, runs)
      if (taken !== undefined && taken !== counted) return `${counted} was committed, with the value of ${taken}`
    }
  }
  const { made, ran } = countedCalls(participants, runs)
  if (made.toSorted().join() === ran.toSorted().join()) return undefined
  return `the committed branches have made the calls [${made.join()}], and have run [${ran.join()}]`
}

/** The labels of what has happened to the delegated calls in a state. */
export function reachedInChain(
  participants: readonly Participant[],
  record: DecisionRecord | undefined,
  runs: readonly Run[],
): readonly string[] {
  if (!isCommitted(participants, record, runs)) return []
  const copies = participants.map(({ histories = [] }) => [...histories].filter(([, { made }]) => made.length > 0))
  return [
    `committed delegated calls: ${countedCalls(participants, runs).ran.length}`,
    ...(copies.some(({ length }) => length > 1) ? ['committed one of two copies that delegated'] : []),
  ]
}

function violationOfOpening(token: string, { mixedUp, ran }: OpeningHistory): string | undefined {
  if (mixedUp !== undefined) return `the call ${mixedUp.call} got the result of ${mixedUp.result}`
  // The names of one opening's calls are sorted in the order in which it has made them.
  const isLate = (call: string, at: number): boolean =>
    ran.slice(0, at).some((earlier) => makerOf(earlier) === makerOf(call) && earlier >= call)
  return ran.some(isLate) ? `${token} has run a delegated call twice or out of order: [${ran.join()}]` : undefined
}

function isCommitted(
  participants: readonly Participant[],
  record: DecisionRecord | undefined,
  runs: readonly Run[],
): boolean {
  return (
    record?.outcome === 'committed' ||
    participants.some(({ resource: { row } }) => row.state === 'committed') ||
    runs.some(({ finalResult }) => finalResult === 'read-only')
  )
}

/**
 * The opening that is part of a commit. One that has only read has no row: it has ended before the commit, or is in the
 * list.
 */
function countedOpening({ name, resource: { row, ended } }: Participant, runs: readonly Run[]): Token | undefined {
  if ('token' in row) return row.token
  const listed = runs.flatMap(({ sealed }) => sealed?.list ?? []).find(({ participant }) => participant === name)
  return listed?.kind === 'called' ? listed.token : ended[0]
}

function countedCalls(
  participants: readonly Participant[],
  runs: readonly Run[],
): Pick<OpeningHistory, 'made' | 'ran'> {
  const counted = participants.flatMap((participant) => {
    const token = countedOpening(participant, runs)
    return (token && participant.histories?.get(token)) ?? []
  })
  return { made: counted.flatMap(({ made }) => made), ran: counted.flatMap(({ ran }) => ran) }
}
