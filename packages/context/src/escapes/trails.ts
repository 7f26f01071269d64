// Most clients write some turns after the application has called them, when the stack no longer has that call. So each
// promise, timer and socket that a transaction creates keeps its stack and its creator.
import { executionAsyncResource } from 'node:async_hooks'
import { currentUnit } from '../current.ts'
import { nowMs } from '../http/timers.ts'
import type { UnitOfWork } from '../unit-of-work.ts'

/** A place in the code, and the trail of the code that has scheduled it. `stackOf` returns its stack. */
export interface Trail {
  /** The value of `tick` when it was recorded. */
  readonly time: number
  readonly before: Trail | undefined
  readonly length: number
}

/** Limits the memory of a long loop. A longer trail starts anew. */
export const maxLength = 500
/** Limits the time that a large transaction loses. Beyond it, a line is found only in the stack of the event itself. */
const maxTrails = 2_000
/**
 * The process keeps between this many and twice as many of the latest stacks, whatever the number of transactions. Each
 * takes a few kilobytes.
 */
const stacksPerGeneration = 5_000
/** Enough to reach the application through an ORM, below the frames of the hooks. */
const maxFrames = 40
/**
 * How long code still belongs to a transaction that has ended. An email that is not awaited takes a moment, but a
 * socket keeps the context of the code that opened it forever.
 */
const leftoverMs = 2_000

/** The trails of the code that has created each promise, timer and socket. */
export const trails: WeakMap<object, Trail> = new WeakMap()
const units = new WeakMap<UnitOfWork, { count: number; openAtMs: number }>()
let time = 0
let stacks = { count: 0, young: new WeakMap<Trail, object>(), old: new WeakMap<Trail, object>() }

/** Returns a number that grows with each call. */
export const tick = (): number => ++time

/** Records where a transaction has created this resource. */
export function recordTrail(resource: object): void {
  const unit = currentUnit()
  if (unit === undefined || !isRecent(unit)) return
  const seen = units.getOrInsertComputed(unit, () => ({ count: 0, openAtMs: 0 }))
  if (unit.outcome === undefined) seen.openAtMs = nowMs()
  if (++seen.count <= maxTrails) trails.set(resource, currentTrail())
}

/** Whether a unit is open, or was a moment ago. */
export function isRecent(unit: UnitOfWork): boolean {
  return unit.outcome === undefined || nowMs() - (units.get(unit)?.openAtMs ?? -Infinity) < leftoverMs
}

/** Returns the trail of the running code. */
export function currentTrail(): Trail {
  const found = trails.get(executionAsyncResource())
  const before = found && found.length < maxLength ? found : undefined
  const trail = { time: tick(), before, length: (before?.length ?? 0) + 1 }
  const holder = {}
  withRawStacks(() => Error.captureStackTrace(holder))
  if (++stacks.count > stacksPerGeneration) stacks = { count: 1, young: new WeakMap(), old: stacks.young }
  stacks.young.set(trail, holder)
  return trail
}

/** Returns the frames of a trail's own stack, the innermost first, or none if that stack was dropped. */
export function stackOf(trail: Trail): readonly NodeJS.CallSite[] {
  const holder = stacks.young.get(trail) ?? stacks.old.get(trail)
  return holder === undefined ? [] : withRawStacks(() => Reflect.get(holder, 'stack'))
}

const rawStack = (_: Error, frames: NodeJS.CallSite[]): unknown => frames

/** Bypasses the formatter of a test runner, which would load the source map of every library in a stack. */
function withRawStacks<T>(work: () => T): T {
  const limit = Error.stackTraceLimit
  const format = Reflect.get(Error, 'prepareStackTrace')
  Error.prepareStackTrace = rawStack
  Error.stackTraceLimit = maxFrames
  try {
    return work()
  } finally {
    Error.prepareStackTrace = format
    Error.stackTraceLimit = limit
  }
}
