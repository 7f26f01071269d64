import { z } from 'zod'
import { note } from '../model/decision-record.ts'
import { type GroupId, group, type InstanceId, instance, type ParticipantName, participant } from '../model/names.ts'
import { index, label, listOf, type MessageSchema, objectOf } from '../model/schema.ts'

/** Findings of one store, and groups with prepared branches in it. More are not worth a longer message. */
export const maxStoreFindings = 8

/** Something about a store that an operator should change. */
export interface StoreFinding {
  /** `error`: the participant cannot work, or may lose data. `warning`: the participant works now, but may stop working soon. */
  readonly severity: 'error' | 'warning'
  /** What was found. */
  readonly what: string
  /** What an operator can do about it. */
  readonly cure: string
}

/** Branches of one group that have been prepared in a store for at least a minute. */
export interface OldBranches {
  readonly group: GroupId
  readonly count: number
  /** Age of the oldest branch. */
  readonly oldestMs: number
  /** The store's name for the oldest branch. */
  readonly name: string
}

/** The condition of a participant's store. */
export interface StoreCondition {
  readonly findings: readonly StoreFinding[]
  /** How many more connections the store accepts. */
  readonly connectionsLeft?: number
  /** How many more branches can be prepared in the store. */
  readonly preparedLeft?: number
  /** Old prepared branches of all participants that use the store. Absent if there are none. */
  readonly old?: readonly OldBranches[]
}

export interface InstanceFacts {
  readonly instance: InstanceId
  /** The release of Verdict that the instance runs. */
  readonly version: string
  /** Branches that are prepared at this instance. */
  readonly prepared: number
  /** A human-readable description of the store, without secrets. */
  readonly store?: string
  /** Absent if the store cannot describe itself. */
  readonly condition?: StoreCondition
  /** Absent if the store has no outbox. */
  readonly calls?: UnmadeCalls
}

/** Calls after a commit that the instance has found in its store, and that are not made. */
export interface UnmadeCalls {
  /** The number of deferred calls that have failed permanently. */
  readonly failed: number
  /** How long the oldest due call has been waiting for an instance to run it, or 0 if there is none. */
  readonly dueForMs: number
}

/** An instance's description of itself and its store, sent when an announcement requests it. The report is informational and affects no decision. */
export interface InstanceReport extends InstanceFacts {
  readonly type: 'instanceReport'
}

/** An instance that runs, as it has described itself to the leader. */
export interface RunningInstance extends InstanceFacts {
  readonly participant: ParticipantName
  /** How long ago the instance sent its report. */
  readonly ageMs: number
}

const condition: z.ZodType<StoreCondition> = objectOf<StoreCondition>()({
  findings: listOf(
    objectOf<StoreFinding>()({ severity: z.enum(['error', 'warning']), what: note, cure: note }),
    0,
    maxStoreFindings,
  ),
  connectionsLeft: z.exactOptional(index),
  preparedLeft: z.exactOptional(index),
  old: z.exactOptional(
    listOf(objectOf<OldBranches>()({ group, count: index, oldestMs: index, name: note }), 1, maxStoreFindings),
  ),
})

const facts = {
  instance,
  version: label(),
  prepared: index,
  store: z.exactOptional(note),
  condition: z.exactOptional(condition),
  calls: z.exactOptional(objectOf<UnmadeCalls>()({ failed: index, dueForMs: index })),
}

export const instanceReport: MessageSchema<InstanceReport> = objectOf<InstanceReport>()({
  type: z.literal('instanceReport'),
  ...facts,
})

export const runningInstance: z.ZodType<RunningInstance> = objectOf<RunningInstance>()({
  participant,
  ageMs: index,
  ...facts,
})
