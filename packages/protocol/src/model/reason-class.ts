import type { reasonCodes } from './reason.ts'

export type ReasonCode = (typeof reasonCodes)[keyof typeof reasonCodes]

interface ReasonClass {
  /** Whether the reason is a normal result (`none`), a failure of the `service` that reports it, or another failure. */
  readonly failure: 'none' | 'service' | 'other'
  /** Whether `retry: 'contention'` retries the transaction. */
  readonly isContention: boolean
}

/** `conflict` and `expired` are no failures, because applications use them for their own refusals too. */
const classes: Readonly<Record<ReasonCode, ReasonClass>> = {
  'client-aborted': { failure: 'none', isContention: false },
  'operator-aborted': { failure: 'none', isContention: false },
  conflict: { failure: 'none', isContention: false },
  'invalid-input': { failure: 'none', isContention: false },
  draining: { failure: 'none', isContention: false },
  expired: { failure: 'none', isContention: false },
  'lease-lost': { failure: 'none', isContention: false },
  'setting-changed': { failure: 'none', isContention: true },
  'operation-failed': { failure: 'service', isContention: false },
  'unknown-operation': { failure: 'service', isContention: false },
  'lock-timeout': { failure: 'service', isContention: true },
  deadlock: { failure: 'service', isContention: true },
  'not-serializable': { failure: 'service', isContention: true },
  'resource-refused': { failure: 'service', isContention: false },
  overloaded: { failure: 'service', isContention: false },
  'budget-spent': { failure: 'other', isContention: false },
  'unknown-branch': { failure: 'other', isContention: false },
  'instance-gone': { failure: 'other', isContention: false },
  unreachable: { failure: 'other', isContention: false },
  'list-lost': { failure: 'other', isContention: false },
  'snapshot-spoiled': { failure: 'other', isContention: false },
  'nested-call': { failure: 'other', isContention: false },
  'call-not-allowed': { failure: 'other', isContention: false },
  'future-epoch': { failure: 'other', isContention: false },
  'keeps-no-calls': { failure: 'other', isContention: false },
  'may-not-pass-on': { failure: 'other', isContention: false },
  'steps-lost': { failure: 'other', isContention: false },
}

/** Classifies one of Verdict's reasons. Returns undefined for a code of an application or of a later release. */
export function classifyReason(code: string): ReasonClass | undefined {
  return Object.hasOwn(classes, code) ? classes[code as ReasonCode] : undefined
}

/** Whether a code reports contention in the database of a service. */
export function isLockConflict(code: string): boolean {
  const found = classifyReason(code)
  return found?.failure === 'service' && found.isContention
}

/**
 * Whether a driver's error comes from NOWAIT, with which code asks for a failure instead of a wait. PostgreSQL uses the
 * same SQLSTATE for a lock timeout, which it raises from an interrupt. In MariaDB, only the statement differs.
 */
export function isFromNowait(error: unknown): boolean {
  const { code, routine, errno, sql } = Object(error)
  if (code === '55P03') return routine !== undefined && routine !== 'ProcessInterrupts'
  return errno === 3572 || (errno === 1205 && /\b(?:nowait|wait\s+0)\b/i.test(sql))
}
