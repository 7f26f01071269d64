import { z } from 'zod'
import { type Digest, digest } from '../model/branch-list.ts'
import { type Epoch, epoch, id, type TransactionId } from '../model/id.ts'
import { maxIdsPerMessage } from '../model/limits.ts'
import { type InstanceId, instance, type Token, token } from '../model/names.ts'
import { listOf, type MessageSchema, objectOf } from '../model/schema.ts'

/** A committed row of a logged transaction, at or below the participant's floor. */
export interface SweptRow {
  readonly id: TransactionId
  readonly digest: Digest
  readonly token: Token
}

export const sweptRow: z.ZodType<SweptRow> = objectOf<SweptRow>()({ id, digest, token })

export interface SweepAnswer {
  readonly type: 'sweepAnswer'
  readonly answers: readonly {
    readonly id: TransactionId
    /** `forgotten`: the group has deleted its record, so the participant may delete the row. */
    readonly answer: 'forgotten' | 'kept'
  }[]
  readonly horizon: Epoch
}

export const sweepAnswer: MessageSchema<SweepAnswer> = objectOf<SweepAnswer>()({
  type: z.literal('sweepAnswer'),
  answers: listOf(
    objectOf<SweepAnswer['answers'][number]>()({ id, answer: z.enum(['forgotten', 'kept']) }),
    1,
    maxIdsPerMessage,
  ),
  horizon: epoch,
})

/**
 * A participant queries which of its committed rows it may delete. Where the group still has a record, the row counts
 * as an acknowledgement (rule R12).
 */
export interface Sweep {
  readonly type: 'sweep'
  /** The instance to reply to. */
  readonly instance: InstanceId
  /** Rows of transactions that the group has decided. */
  readonly rows: readonly SweptRow[]
}

export const sweep: MessageSchema<Sweep> = objectOf<Sweep>()({
  type: z.literal('sweep'),
  instance,
  rows: listOf(sweptRow, 1, maxIdsPerMessage),
})
