import type { Host } from '../../hosts/host.ts'
import type { Container, ContainerSpec } from './container.ts'

/** One of three servers, as the files of a platform describe it. */
export interface Workload {
  /** The name by which the other servers and the services find it. */
  readonly dnsName: string
  readonly spec: ContainerSpec
  /** How long it may take to stop. */
  readonly graceSeconds: number
  /** Runs the health checks of the platform once. */
  isHealthy(container: Container, host: Host): Promise<boolean>
}

/**
 * Reads the server with this index from the files of a platform, and creates its volumes in `folder` unless they exist.
 * @throws Error if the files have a setting that it cannot follow
 */
export type Platform = (index: number, secret: string, folder: string) => Workload

/** Throws if an object has another key, so that a new setting cannot be left out of the test unnoticed. */
export function refuseOtherKeys(what: string, settings: object, known: readonly string[]): void {
  const others = Object.keys(settings).filter((key) => !known.includes(key))
  if (others.length > 0) throw new Error(`The test of the image does not know ${others.join(', ')} of ${what}.`)
}
