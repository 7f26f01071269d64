// A real control plane of Kubernetes on loopback. It has no kubelets: see kubelet.ts.

import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { request } from 'node:https'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { vi } from 'vitest'
import { type KubernetesProgram, kubernetesProgram } from '../../../infra/servers/kubernetes.ts'
import { memoryFolder } from '../../../infra/servers/memory-folder.ts'
import { freePort } from '../../../infra/servers/port.ts'
import { ended, Guard } from '../../../infra/servers/process.ts'

const programs = ['etcd', 'kube-apiserver', 'kube-controller-manager', 'kube-scheduler', 'kubectl', 'helm'] as const

/** The programs that are neither on `PATH` nor available through `micromamba`. */
export const missingPrograms: readonly string[] = programs.filter((name) => kubernetesProgram(name) === undefined)

/** The options of `vi.waitFor` for anything that the control plane does. */
export const patiently = { timeout: 150_000, interval: 250 }

const controllers = 'statefulset,disruption,deployment,replicaset,job,serviceaccount,garbagecollector'

function pathOf(name: KubernetesProgram): string {
  const path = kubernetesProgram(name)
  if (path === undefined) throw new Error(`This machine has no ${name}.`)
  return path
}

export class ControlPlane implements AsyncDisposable {
  readonly folder: string = mkdtempSync(join(memoryFolder(), 'verdict-kubernetes-'))
  readonly certificate: string = join(this.folder, 'apiserver.crt')
  readonly port: number
  readonly #kubeconfig = join(this.folder, 'kubeconfig')
  readonly #token = randomUUID()
  readonly #children = new Set<ChildProcess>()
  readonly #folderGuard = new Guard('KILL', this.folder)

  private constructor(port: number) {
    this.port = port
  }

  static async start(): Promise<ControlPlane> {
    const plane = new ControlPlane(await freePort())
    try {
      await plane.#start()
    } catch (error) {
      await plane[Symbol.asyncDispose]()
      throw error
    }
    return plane
  }

  async #start(): Promise<void> {
    const clients = `http://127.0.0.1:${await freePort()}`
    const peers = `http://127.0.0.1:${await freePort()}`
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
    const key = this.#write('key', privateKey.export({ type: 'pkcs1', format: 'pem' }).toString())
    const cluster = { server: `https://127.0.0.1:${this.port}`, 'certificate-authority': this.certificate }
    const config = {
      apiVersion: 'v1',
      kind: 'Config',
      'current-context': 'test',
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
      users: [{ name: 'test', user: { token: this.#token } }],
      clusters: [{ name: 'test', cluster }],
    }
    this.#write('kubeconfig', JSON.stringify(config))
    this.#startServer('etcd', {
      'data-dir': join(this.folder, 'etcd'),
      'listen-client-urls': clients,
      'advertise-client-urls': clients,
      'listen-peer-urls': peers,
      'initial-advertise-peer-urls': peers,
      'initial-cluster': `default=${peers}`,
    })
    this.#startServer('kube-apiserver', {
      'etcd-servers': clients,
      'bind-address': '127.0.0.1',
      'advertise-address': '127.0.0.1',
      'secure-port': this.port,
      'endpoint-reconciler-type': 'none',
      'cert-dir': this.folder,
      'authorization-mode': 'RBAC',
      'token-auth-file': this.#write('tokens', `${this.#token},test,test,system:masters`),
      'service-account-key-file': key,
      'service-account-signing-key-file': key,
      'service-account-issuer': 'test',
      'service-cluster-ip-range': '10.96.0.0/24',
      'disable-admission-plugins': 'TaintNodesByCondition,StorageObjectInUseProtection',
    })
    await vi.waitFor(() => this.api('GET', '/readyz'), patiently)
    const common = { kubeconfig: this.#kubeconfig, 'leader-elect': false, 'secure-port': 0 }
    this.#startServer('kube-controller-manager', { ...common, controllers: `${controllers},persistentvolume-binder` })
    this.#startServer('kube-scheduler', common)
  }

  #write(name: string, content: string): string {
    const path = join(this.folder, name)
    writeFileSync(path, content, { mode: 0o600 })
    return path
  }

  #startServer(name: KubernetesProgram, flags: Readonly<Record<string, string | number | boolean>>): void {
    const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`)
    this.spawn(pathOf(name), args, {}, join(this.folder, `${name}.log`))
  }

  /** Starts a process that ends with the control plane at the latest. */
  spawn(program: string, args: readonly string[], env: NodeJS.ProcessEnv, logFile: string): ChildProcess {
    const log = openSync(logFile, 'a')
    const child = spawn(program, args, { env, stdio: ['ignore', log, log] })
    closeSync(log)
    const guard = new Guard('KILL')
    guard.watch(child)
    this.#children.add(child)
    child.once('exit', () => guard.release())
    return child
  }

  /** Runs a client against this control plane, and returns its output. */
  async run(client: 'helm' | 'kubectl', args: readonly string[], input = ''): Promise<string> {
    const env = { HOME: this.folder, KUBECONFIG: this.#kubeconfig }
    const running = promisify(execFile)(pathOf(client), ['--kubeconfig', this.#kubeconfig, ...args], { env })
    this.#children.add(running.child)
    running.child.stdin?.end(input)
    return (await running).stdout
  }

  /** Calls the API server as an administrator, which is much cheaper than starting `kubectl`. */
  api<Reply>(method: string, path: string, body?: object): Promise<Reply> {
    const content = body === undefined ? '' : JSON.stringify(body)
    const headers = {
      authorization: `Bearer ${this.#token}`,
      'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json',
      'content-length': Buffer.byteLength(content),
    }
    const options = { host: '127.0.0.1', port: this.port, method, path, headers, ca: readFileSync(this.certificate) }
    return new Promise((resolve, reject) => {
      const sent = request(options, (response) => {
        const read = (reply: string): Reply => {
          if ((response.statusCode ?? 500) >= 300)
            throw new Error(`${method} ${path}: ${reply}`, { cause: response.statusCode })
          return (response.headers['content-type'] === 'application/json' ? JSON.parse(reply) : reply) as Reply
        }
        text(response).then(read).then(resolve, reject)
      })
      // The server may close an idle connection just when it is used again.
      sent.on('error', (error) => (sent.reusedSocket ? resolve(this.api<Reply>(method, path, body)) : reject(error)))
      sent.end(content)
    })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const child of this.#children) child.kill('SIGKILL')
    await Promise.all([...this.#children].map(ended))
    rmSync(this.folder, { recursive: true, force: true })
    this.#folderGuard.release()
  }
}
