import { randomUUID } from 'node:crypto'
import { expect, vi } from 'vitest'
import { type ControlPlane, patiently } from './control-plane.ts'
import { isReady, isServer, Kubelet, type Pod } from './kubelet.ts'

const maxServers = 5

/** The release `verdict` in a namespace of its own, which enforces the pod security standard `restricted`. */
export class Release implements AsyncDisposable {
  readonly kubelet: Kubelet
  readonly namespace: string
  readonly #plane: ControlPlane

  private constructor(plane: ControlPlane, namespace: string) {
    this.#plane = plane
    this.namespace = namespace
    this.kubelet = new Kubelet(plane, namespace)
  }

  /** Creates the namespace and the volumes, but installs nothing. */
  static async prepare(plane: ControlPlane): Promise<Release> {
    const namespace = `test-${randomUUID()}`
    const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' }
    await plane.api('POST', '/api/v1/namespaces', { metadata: { name: namespace, labels } })
    for (let index = 0; index < maxServers; index++) {
      const name = `${namespace}-${index}`
      const spec = {
        capacity: { storage: '20Gi' },
        accessModes: ['ReadWriteOnce'],
        claimRef: { namespace, name: `data-verdict-${index}` },
        csi: { driver: 'none.test', volumeHandle: name },
      }
      await plane.api('POST', '/api/v1/persistentvolumes', { metadata: { name }, spec })
    }
    await vi.waitFor(() => plane.api('GET', `/api/v1/namespaces/${namespace}/serviceaccounts/default`), patiently)
    return new Release(plane, namespace)
  }

  helm(command: string, ...args: string[]): Promise<string> {
    return this.#plane.run('helm', [command, 'verdict', ...args, '--namespace', this.namespace])
  }

  kubectl(args: readonly string[], input?: string): Promise<string> {
    return this.#plane.run('kubectl', [...args, '--namespace', this.namespace], input)
  }

  async servers(): Promise<Pod[]> {
    return (await this.kubelet.pods()).filter(isServer)
  }

  /** Each server as its image, followed by `down` unless it is ready. */
  async states(): Promise<string[]> {
    return (await this.servers()).map((pod) => `${pod.spec.containers[0].image}${isReady(pod) ? '' : ' down'}`)
  }

  async reaches(states: readonly string[]): Promise<void> {
    await vi.waitFor(async () => expect(await this.states()).toEqual(states), patiently)
  }

  /**
   * Waits until an updater has decided to wait for this pod, or until more servers than `deleted` are gone. Then checks
   * that only those are.
   */
  async stallsAt(name: string, deleted: readonly string[]): Promise<void> {
    await vi.waitFor(async () => {
      if (this.kubelet.deleted.some((each, index) => each !== deleted[index])) return
      expect(this.kubelet.deleted).toEqual(deleted)
      const lines = (await this.kubelet.pods()).map((pod) => this.kubelet.lastLine(pod))
      expect(lines).toContainEqual(expect.stringContaining(`Not ready: ${name}. Outdated: verdict-`))
    }, patiently)
    expect(this.kubelet.deleted).toEqual(deleted)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kubelet[Symbol.asyncDispose]()
  }
}
