// A shared queue runs the job of one transaction in the context of another, or of none:
//   await queue.add(() => pool.query('insert …'))
// The query looks normal, but the code that follows it settles a promise which another transaction has created. A mutex
// does that too when it wakes the next caller, but that caller then runs its job itself.
import { AsyncLocalStorage, AsyncResource, executionAsyncResource } from 'node:async_hooks'
import { currentUnit } from '../current.ts'
import type { UnitOfWork } from '../unit-of-work.ts'
import { callSiteOf, knowsPackages, wasRunBy } from './call-sites.ts'
import { checkAtEnd, reportEscape } from './report.ts'
import { currentTrail, maxLength, stackOf, type Trail, trails } from './trails.ts'

/** A query or a request that joins the transaction of its context. */
interface Step {
  readonly trail: Trail
  readonly unit: UnitOfWork | undefined
  /** The step that the same code has made before. */
  readonly before: Step | undefined
  readonly length: number
  lines?: string
}

/** For each promise or timer, the latest step that has led to it. */
const latest = new WeakMap<object, Step>()
/** The promise that each unsettled promise waits for. */
const parents = new WeakMap<object, object>()
const creators = new WeakMap<object, UnitOfWork>()
const stepsOf = new WeakMap<UnitOfWork, Step[]>()
/**
 * If Node stores the context in each promise, a promise that is resolved with the job's promise settles in the context
 * of its own creator. Node does so with `--no-async-context-frame`.
 */
const adoptsInOwnContext = storesContextInResources()

/** A value that is entered in a resource outlasts the call only if Node stores it in that resource. */
function storesContextInResources(): boolean {
  const probe = new AsyncLocalStorage<true>()
  const resource = new AsyncResource('VERDICT')
  resource.runInAsyncScope(() => probe.enterWith(true))
  const isStored = resource.runInAsyncScope(() => probe.getStore() === true)
  probe.disable()
  return isStored
}

function currentStep(): Step | undefined {
  const running = executionAsyncResource()
  const own = latest.get(running)
  const awaited = latest.get(parents.get(running) ?? running)
  return (awaited?.trail.time ?? 0) > (own?.trail.time ?? 0) ? awaited : own
}

/** Records a step of the running code, unless that code has left its transaction on purpose. */
export function noteStep(isOutside: boolean): void {
  const unit = currentUnit()
  const found = currentStep()
  const steps = (unit && stepsOf.get(unit)) ?? []
  if (!knowsPackages || (isOutside && unit === undefined) || steps.length >= maxLength) return
  const before = found && found.unit === unit && found.length < maxLength ? found : undefined
  const step = { trail: currentTrail(), unit, before, length: (before?.length ?? 0) + 1 }
  steps.push(step)
  if (unit) stepsOf.set(unit, steps)
  latest.set(executionAsyncResource(), step)
}

/** Passes the latest step on to a new promise or timer. */
export function inheritStep(resource: object): void {
  const step = currentStep()
  if (step) latest.set(resource, step)
}

/** Records what a new promise waits for, and who has created it. */
export function notePromise(promise: object, parent: object | undefined): void {
  const unit = currentUnit()
  if (parent) parents.set(promise, parent)
  if (unit) creators.set(promise, unit)
}

/** A promise is `derived` from its parent, `resolved` by the running code, or has `adopted` the promise of a job. */
type Settlement = { readonly kind: 'derived' | 'resolved' } | { readonly kind: 'adopted'; readonly job: object }

function settlementOf(promise: object, wait: Trail | undefined): Settlement {
  if (parents.has(promise)) return { kind: 'derived' }
  const running = executionAsyncResource()
  const job = adoptsInOwnContext && wait && trails.get(running)?.before === wait && parents.get(running)
  return job ? { kind: 'adopted', job } : { kind: 'resolved' }
}

/** Notices that a step, made while another transaction was waiting, has ended that wait. */
export function noteSettled(promise: object): void {
  const step = currentStep()
  const wait = trails.get(promise)
  const settlement = settlementOf(promise, wait)
  parents.delete(promise)
  if (step === undefined) return
  const isStepOfJob = settlement.kind === 'adopted' && step.unit === creators.get(settlement.job)
  if (step.unit !== currentUnit() && !isStepOfJob) return
  latest.set(promise, step)
  const waiter = creators.get(promise)
  if (settlement.kind === 'derived' || waiter === undefined || wait === undefined) return
  if (waiter === step.unit || waiter.outcome !== undefined || step.trail.time <= wait.time) return
  if (stepsOf.get(waiter)?.includes(step)) throw new Error('Broken invariant: a step belongs to two transactions.')
  checkAtEnd(waiter, () => checkWait(wait, step, stepsOf.get(waiter) ?? []))
}

function checkWait(wait: Trail, step: Step, ownSteps: readonly Step[]): void {
  const { lines, packages, time } = callSiteOf(wait)
  if (lines === '' || packages.some((name) => /^verdict$|mutex|sema/.test(name))) return
  const queue = packages.at(-1) ?? 'a queue'
  const isOwnJob = (own: Step): boolean =>
    stackOf(own.trail).length === 0 || // it may have been
    linesOf(own) === linesOf(step) ||
    (own.trail.time > time && (leadsTo(own, step) || wasRunBy(queue, own.trail, time)))
  if (ownSteps.length >= maxLength || ownSteps.some(isOwnJob)) return
  reportEscape(
    `A transaction waited for ${queue} at ${lines}, but the query or request at ${linesOf(step)} ran ${step.unit ? 'in another transaction' : 'outside any transaction'}. Wrap the job in AsyncResource.bind, or create the queue or loader for each request. If the work is shared on purpose, wrap it in outside(() => …).`,
    packages,
  )
}

function leadsTo(own: Step, step: Step | undefined): boolean {
  return step !== undefined && (linesOf(step) === linesOf(own) || leadsTo(own, step.before))
}

function linesOf(step: Step): string {
  step.lines ??= callSiteOf(step.trail).lines || 'an unknown line'
  return step.lines
}
