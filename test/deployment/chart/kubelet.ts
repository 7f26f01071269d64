// Stands in for the kubelets of one namespace. It runs the updater and the hook as processes, with the token of their
// service account. Servers do not run: it only reports them as ready or as crashing.

import type { ChildProcess } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ControlPlane } from './control-plane.ts'

interface Container {
  readonly name: string
  readonly image: string
  readonly command?: readonly string[]
  readonly args?: readonly string[]
  readonly env: readonly { readonly name: string; readonly value?: string }[]
  readonly readinessProbe?: { readonly exec?: { readonly command: readonly string[] } }
}

export interface Pod {
  readonly metadata: {
    readonly name: string
    readonly uid: string
    readonly labels: Readonly<Record<string, string>>
    readonly deletionTimestamp?: string
  }
  readonly spec: {
    readonly nodeName?: string
    readonly serviceAccountName: string
    readonly imagePullSecrets?: readonly object[]
    readonly containers: readonly [Container]
  }
  readonly status: { readonly conditions?: readonly { readonly type: string; readonly status: string }[] }
}

type State = 'ready' | 'unready' | 'crashing' | 'succeeded' | 'failed'

const syncPauseMs = 200
const accountFolder = '/var/run/secrets/kubernetes.io/serviceaccount'

export const isServer = ({ metadata }: Pod): boolean => metadata.labels['app.kubernetes.io/name'] === 'verdict'

export const isReady = ({ metadata, status }: Pod): boolean =>
  metadata.deletionTimestamp === undefined &&
  (status.conditions ?? []).some((each) => each.type === 'Ready' && each.status === 'True')

function statusOf({ spec }: Pod, state: State): object {
  const [{ name, image }] = spec.containers
  const ready = state === 'ready'
  const conditions = [{ type: 'Ready', status: ready ? 'True' : 'False' }]
  if (state === 'succeeded' || state === 'failed')
    return { phase: state === 'failed' ? 'Failed' : 'Succeeded', conditions }
  const container = state === 'crashing' ? { waiting: { reason: 'CrashLoopBackOff' } } : { running: {} }
  return { phase: 'Running', conditions, containerStatuses: [{ name, image, ready, state: container }] }
}

export class Kubelet implements AsyncDisposable {
  /** Decides which servers crash. */
  crashes: (name: string, image: string) => boolean = () => false
  /** The names of the servers that were deleted, in order. */
  readonly deleted: string[] = []
  readonly #plane: ControlPlane
  readonly #namespace: string
  readonly #path: string
  readonly #processes = new Map<string, ChildProcess>()
  readonly #states = new Map<string, State>()
  readonly #running: Promise<void>
  #isStopped = false

  constructor(plane: ControlPlane, namespace: string) {
    this.#plane = plane
    this.#namespace = namespace
    this.#path = `/api/v1/namespaces/${namespace}`
    this.#running = this.#run()
  }

  async pods(): Promise<Pod[]> {
    return (await this.#plane.api<{ items: Pod[] }>('GET', `${this.#path}/pods`)).items
  }

  /** The last line that the process of a pod has printed. */
  lastLine(pod: Pod): string | undefined {
    const log = join(this.#plane.folder, pod.metadata.uid, 'log')
    return existsSync(log) ? readFileSync(log, 'utf8').trim().split('\n').at(-1) : undefined
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      for (const pod of await this.pods()) {
        try {
          if (pod.spec.nodeName !== undefined) await this.#sync(pod)
        } catch (error) {
          const isGone = error instanceof Error && (error.cause === 404 || error.cause === 409)
          if (!isGone) throw error
        }
      }
      await sleep(syncPauseMs)
    }
  }

  async #sync(pod: Pod): Promise<void> {
    const { name, uid, deletionTimestamp } = pod.metadata
    const path = `${this.#path}/pods/${name}`
    if (deletionTimestamp !== undefined) {
      this.#processes.get(uid)?.kill('SIGTERM')
      if (isServer(pod)) this.deleted.push(name)
      await this.#plane.api('DELETE', path, { gracePeriodSeconds: 0, preconditions: { uid } })
      return
    }
    const state = await this.#stateOf(pod)
    if (state === this.#states.get(uid)) return
    await this.#plane.api('PATCH', `${path}/status`, { status: statusOf(pod, state) })
    this.#states.set(uid, state)
  }

  async #stateOf(pod: Pod): Promise<State> {
    const [{ image, readinessProbe }] = pod.spec.containers
    if (isServer(pod)) return this.crashes(pod.metadata.name, image) ? 'crashing' : 'ready'
    const child = this.#processes.get(pod.metadata.uid) ?? (await this.#start(pod))
    if (child.exitCode !== null) return child.exitCode === 0 ? 'succeeded' : 'failed'
    const probed = readinessProbe?.exec?.command.at(-1)
    return probed === undefined || existsSync(join(this.#plane.folder, pod.metadata.uid, probed)) ? 'ready' : 'unready'
  }

  /** Starts the command of a pod. The paths in its variables lead into a folder that belongs to the pod. */
  async #start({ metadata, spec }: Pod): Promise<ChildProcess> {
    const [{ command = [], args = [], env }] = spec.containers
    const root = join(this.#plane.folder, metadata.uid)
    const tokenPath = `${this.#path}/serviceaccounts/${spec.serviceAccountName}/token`
    const { status } = await this.#plane.api<{ status: { token: string } }>('POST', tokenPath, { spec: {} })
    for (const folder of [accountFolder, 'state']) mkdirSync(join(root, folder), { recursive: true })
    writeFileSync(join(root, accountFolder, 'token'), status.token)
    writeFileSync(join(root, accountFolder, 'ca.crt'), readFileSync(this.#plane.certificate))
    const variables = {
      ...Object.fromEntries(
        env.map(({ name, value = this.#namespace }) => [name, value.startsWith('/') ? join(root, value) : value]),
      ),
      KUBERNETES_SERVICE_HOST: '127.0.0.1',
      KUBERNETES_SERVICE_PORT: String(this.#plane.port),
    }
    const child = this.#plane.spawn(process.execPath, [...command.slice(1), ...args], variables, join(root, 'log'))
    this.#processes.set(metadata.uid, child)
    return child
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true
    try {
      await this.#running
    } finally {
      for (const child of this.#processes.values()) child.kill('SIGKILL')
    }
  }
}
