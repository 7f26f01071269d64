import { connect, type Verdict } from '@verdict/client'
import { connectCallPassing } from '@verdict/client/internal'
import { type Coordinator, groupIdOf, makeManifest, startCoordinator } from '@verdict/coordinator'
import type { ServeOptions, Serving } from '@verdict/participant'
import { provideCallPassing } from '@verdict/participant/internal'
import type { ReplicaId } from '@verdict/raft'
import { envText, natsVariables, setProcessDefaults, systemClock, systemRandom, type World } from '@verdict/runtime'
import type { TestedParticipant } from './crash-kit/example.ts'
import { type IdleOptions, idle } from './idle.ts'
import { MemoryBus } from './memory-bus.ts'
import { memoryStore } from './memory-store.ts'
import { dropStaleCalls, rollBackStaleBranches, testGroupRandom } from './stale-test-branches.ts'

provideCallPassing(connectCallPassing)

/** What `startInProcess` takes. */
export interface InProcessOptions {
  /**
   * Name of the coordinator group, as for `connect`.
   * @default 'main'
   */
  readonly group?: string
  /**
   * First token of every subject, as for `connect` and `serve`.
   * @default 'verdict'
   */
  readonly namespace?: string
  /**
   * Services under test by their names, with the databases that they have: docs/guides/testing.md. They are served. Until this Verdict stops, `connect` and
   * `serve` use it wherever code of this process names neither servers nor a world. Without `participants` they do so only where `VERDICT_NATS_URL`
   * is not set.
   * @default none are served
   */
  readonly participants?: Readonly<Record<string, ServedParticipant>>
}

/** What `startInProcess` returns. Disposing of it stops it, as `stop` does. */
export interface InProcess extends AsyncDisposable {
  /** For `serve({ world })` and `connect({ world, owner })`. */
  readonly world: World
  /** The group's only replica, with its `status()`. */
  readonly coordinator: Coordinator
  /**
   * Resolves once the transactions that the test has awaited have taken effect everywhere, and the calls that they have deferred are made:
   * `await verdict.idle()`. `{ upTo: date }` lets delays pass.
   */
  idle(options?: IdleOptions): Promise<void>
  /** Stops the coordinator and closes the bus; so does the end of an `await using`. Stop participants and clients first. Idempotent. */
  stop(): Promise<void>
}

// Short time-outs: the only replica is its own majority, and leads at once.
const raft = { heartbeatMs: 5, electionTimeoutMinMs: 10, electionTimeoutMaxMs: 20 }

/** A participant, as `defineParticipant` makes it. */
export interface ServedParticipant extends TestedParticipant {
  serve(options?: ServeOptions): Promise<Serving>
}

/** Participants by their names, as `{ payments, inventory }`. */
export type ServedParticipants<P> = { readonly [Name in keyof P]: ServedParticipant }

/** What `startInProcess` returns with `participants`: also `client`, a connected client that knows them by name. */
export interface ServingInProcess<P extends ServedParticipants<P>> extends InProcess {
  /** Begins transactions, as the service `test`. It knows the participants by their names. */
  readonly client: Verdict<P>
}

/**
 * Runs Verdict in the test's own process, within milliseconds and without servers: one coordinator, a bus in memory, nothing on disk. The protocol is
 * the real one.
 *
 * ```ts
 * const verdict = await startInProcess({ participants: { payments, inventory } })
 * await verdict.client.transaction((tx) => tx.on('payments').charge({ … }))
 * ```
 */
export function startInProcess<P extends ServedParticipants<P>>(
  options: InProcessOptions & { readonly participants: P },
): Promise<ServingInProcess<P>>
export function startInProcess(options?: InProcessOptions): Promise<InProcess>
export async function startInProcess(options: InProcessOptions = {}): Promise<InProcess> {
  const { participants } = options
  const alone = await startAlone(options)
  if (participants !== undefined) return await serveAll(alone, participants, options)
  // If the process names NATS servers, its other code keeps using them.
  const isToldServers = envText(process.env[natsVariables.servers] ?? '') !== ''
  return isToldServers ? alone : surrounding(alone, options)
}

/** Makes this Verdict the default for `connect` and `serve` in this process. */
function surrounding(alone: InProcess, { group, namespace }: InProcessOptions): InProcess {
  const surroundings = setProcessDefaults({ world: alone.world, group, namespace })
  const stop = async (): Promise<void> => {
    surroundings[Symbol.dispose]()
    await alone.stop()
  }
  return { ...alone, stop, [Symbol.asyncDispose]: stop }
}

async function startAlone(options: InProcessOptions): Promise<InProcess> {
  const world: World = { clock: systemClock, random: systemRandom, bus: new MemoryBus() }
  const replica = 'only' as ReplicaId
  const manifest = makeManifest(options.group ?? 'main', [replica], testGroupRandom())
  const coordinator = await startCoordinator({
    manifest,
    replica,
    store: memoryStore({ group: groupIdOf(manifest), replica, members: [replica] }),
    world,
    version: 'in-process',
    raft,
    settings: { rememberStores: false },
    ...(options.namespace !== undefined && { namespace: options.namespace }),
  })
  const stop = async (): Promise<void> => {
    await coordinator.stop()
    await world.bus.close()
  }
  return { world, coordinator, idle: (given) => idle(world, given), stop, [Symbol.asyncDispose]: stop }
}

async function serveAll(
  alone: InProcess,
  participants: Readonly<Record<string, ServedParticipant>>,
  { group, namespace }: InProcessOptions,
): Promise<InProcess & { readonly client: Verdict }> {
  const { world } = alone
  const surroundings = setProcessDefaults({ world, group, namespace })
  const served: AsyncDisposable[] = []
  const stop = async (): Promise<void> => {
    // Stops the client first: it waits for its transactions, which need the participants.
    for (const one of served.splice(0).toReversed()) await one[Symbol.asyncDispose]()
    surroundings[Symbol.dispose]()
    await alone.stop()
  }
  try {
    for (const [name, participant] of Object.entries(participants)) {
      if (participant.name !== name)
        throw new TypeError(
          `The participant ${participant.name} stands under ${name}: expected { '${participant.name}': … }.`,
        )
      served.push(await participant.serve())
      await rollBackStaleBranches(participant.resource)
    }
    await dropStaleCalls(world)
    const client = await connect({ owner: 'test' })
    served.push(client)
    return { ...alone, client, stop, [Symbol.asyncDispose]: stop }
  } catch (error) {
    await stop()
    throw error
  }
}
