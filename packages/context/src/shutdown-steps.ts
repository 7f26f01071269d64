import { sharedValue } from '@verdict/protocol/internal'

/** What a graceful shutdown does with a service, or with a client of `connect`, which has only some of the steps. */
export interface ShutdownSteps {
  pause?(): void
  finishBranches?(): Promise<void>
  /** Whether the client has a lock, an election, a registration or a watch, which may last until it is closed. */
  isCoordinating(): boolean
  /** Waits a limited time for the client's transactions, which may need any instance of this process. */
  closeClient(): Promise<void>
  stop?(): Promise<void>
}

/** The services and clients of this process. */
export const toShutDown: Set<ShutdownSteps> = sharedValue('services to shut down', () => new Set())

/** Takes these steps if the process shuts down gracefully, unless the returned function is called before. */
export function stopAtShutdown(steps: ShutdownSteps): () => void {
  toShutDown.add(steps)
  return () => void toShutDown.delete(steps)
}
