import { localInstances } from '@verdict/context'
import type { ParticipantSettings, Serving } from '@verdict/participant'
import { type InstanceId, maxDelayMs } from '@verdict/protocol'
import { type Bus, systemClock, systemRandom } from '@verdict/runtime'
import type { TestedParticipant } from '../../packages/testing/src/crash-kit/example.ts'
import { stageSettings } from '../../packages/testing/src/crash-kit/stage.ts'
import { type Plan, Probe } from './probe.ts'
import { overrideMembers, type TappedParticipant, tapParticipant } from './tapped-participant.ts'

const settings: Partial<ParticipantSettings> = {
  ...stageSettings,
  graceMs: 0,
  inquireAfterMs: 0, // a branch that an earlier process left prepared is inquired about at once
  inquirySpreadMs: 0,
  retryMs: 1,
  maxRetryMs: 20,
}

/** One run of the service's process, from the start of an instance until it is stopped or crashes. */
export class ServiceProcess {
  readonly probe: Probe
  readonly #disconnect: () => void
  readonly #tapped: TappedParticipant
  readonly #serving: Serving

  private constructor(probe: Probe, disconnect: () => void, tapped: TappedParticipant, serving: Serving) {
    this.probe = probe
    this.#disconnect = disconnect
    this.#tapped = tapped
    this.#serving = serving
  }

  static async start(define: () => TestedParticipant, shared: Bus, plan: Plan = {}): Promise<ServiceProcess> {
    const probe = new Probe(plan)
    let isConnected = true
    const disconnect = (): void => {
      isConnected = false
    }
    const bus = overrideMembers(shared, {
      publish(...message) {
        if (isConnected) shared.publish(...message)
      },
    })
    const tapped = tapParticipant(define(), probe)
    const world = { clock: systemClock, random: systemRandom, bus }
    const onEvent = (): void => {} // the failures are intended
    return new ServiceProcess(probe, disconnect, tapped, await tapped.participant.serve({ world, settings, onEvent }))
  }

  get instance(): InstanceId {
    return this.#serving.instance as InstanceId
  }

  /** Whether no branch is open, and so no lock is held except by prepared ones. */
  get isIdle(): boolean {
    return this.#tapped.open.size === 0
  }

  async hasPrepared(): Promise<boolean> {
    return (await this.#tapped.participant.resource.inDoubt(0, 1)).length > 0
  }

  /** Resolves once no deferred call waits, whatever its delay. */
  async runDeferredCalls(): Promise<void> {
    const { instance } = this
    const served = [...localInstances].find((one) => one.instance === instance)
    await served?.calls.settle(new Date(Date.now() + maxDelayMs))
  }

  /** Crashes: the process sends nothing to the bus and its store any more, and its connections close. */
  async crash(): Promise<void> {
    this.#disconnect()
    this.probe.die()
    await this.#tapped.disconnect()
    await this.#serving.stop()
  }

  /** Stops the instance gracefully. */
  stop(): Promise<void> {
    return this.probe.isDead ? Promise.resolve() : this.#serving.stop()
  }
}
