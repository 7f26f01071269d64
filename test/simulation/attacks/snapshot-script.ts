import type { SnapshotOptions, SnapshotResult } from '@verdict/client'
import type { BranchSnapshot } from '@verdict/participant'
import type { ParticipantName } from '@verdict/protocol'
import { type SnapshotStep, snapshotOperation, snapshotSteps } from '@verdict/protocol/internal'
import type { Client, Run } from './client.ts'
import type { ServiceContract, ServiceOptions } from './service.ts'
import type { Stage } from './stage.ts'
import { type Held, under } from './wire.ts'

export type Reading = Run<SnapshotResult<readonly number[]>>

/** Begins a snapshot that reads the balances of alpha and beta. */
export function readBoth({ client }: { readonly client: Client }, options: SnapshotOptions = {}): Reading {
  const names = ['alpha', 'beta']
  return client.begin((verdict) =>
    verdict.snapshot(
      names,
      (s) => Promise.all(names.map((name) => s.on<ServiceContract>(name).glance({ key: 'a' }))),
      options,
    ),
  )
}

/** Waits for the end of a run, and returns its value or its error. */
export async function resultOf(stage: Stage, run: Run<unknown>): Promise<unknown> {
  await stage.until(() => run.done)
  return run.error ?? run.value
}

/** Keeps a step of snapshots from reaching beta. */
export function holdStep(stage: Stage, step: SnapshotStep): Held {
  const n = snapshotSteps.indexOf(step) + 1
  return stage.wire.hold(
    'call to beta',
    ({ message }) => message.type === 'call' && message.operation === snapshotOperation && message.n === n,
  )
}

/** Waits until alpha has pinned its snapshot. */
export async function untilAlphaPins(stage: Stage): Promise<void> {
  await stage.until(() => stage.wire.all('result from alpha').some(({ message }) => 'n' in message && message.n === 3))
}

/**
 * Commits a transfer that alpha applies and beta does not learn of. Returns the function that lets beta learn of it.
 */
export async function commitHalf(stage: Stage): Promise<() => void> {
  const faults = [stage.wire.lose('outcome to beta'), stage.wire.lose('inquiry from beta')]
  await resultOf(stage, stage.client.transfer('alpha', 'beta'))
  await stage.until(() => stage.alpha.balance() === 90)
  return () => {
    for (const end of faults) end()
  }
}

/** An operator declares that beta has applied the first transaction, so the leader no longer waits for it. */
export async function resolveAtBeta(stage: Stage): Promise<void> {
  const id = stage.wire.idOf('commit from client')
  const order = { kind: 'resolve', participant: 'beta' as ParticipantName, by: 'alice', because: 'it is lost' } as const
  stage.wire.request('ops', under.operate(stage.group.id, 'ops' as never), { type: 'operate', id, order })
  await stage.until(() => stage.group.record(id)?.settled === true)
}

/**
 * The options of a service whose snapshots have other steps. If `change` returns undefined, its resource has no
 * snapshots.
 */
export function withSteps(change: (steps: BranchSnapshot) => BranchSnapshot | undefined): ServiceOptions {
  return {
    adapt(resource) {
      const open = resource.open.bind(resource)
      resource.open = async (options) => {
        const branch = await open(options)
        const steps = branch.snapshot?.()
        const changed = steps && change(steps)
        return Object.defineProperty(branch, 'snapshot', { value: changed && (() => changed) })
      }
    },
  }
}
