import { execFileSync } from 'node:child_process'
import { mkdtempDisposableSync } from 'node:fs'
import { devNull, tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseAllDocuments } from 'yaml'
import { kubernetesProgram } from '../../../infra/servers/kubernetes.ts'
import { previousCommit } from '../../compatibility/data/released-sources.ts'
import type { Environment } from './files.ts'

const helm = kubernetesProgram('helm')

/** False only on a machine that has neither Helm nor `micromamba`. */
export const hasHelm = helm !== undefined

export const chartFolder = join(import.meta.dirname, '../../../infra/deploy/helm')

type Labels = Readonly<Record<string, string>>

export interface Container {
  readonly command: readonly [program: string, ...args: string[]]
  readonly args?: readonly string[]
  readonly env: readonly { readonly name: string; readonly value?: string; readonly valueFrom?: object }[]
  readonly ports: readonly { readonly name: string; readonly containerPort: number }[]
  readonly volumeMounts: readonly object[]
  readonly startupProbe: Probe
  readonly livenessProbe: Probe
  readonly readinessProbe: Probe
}

export interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string }
}

interface Claim {
  readonly metadata: { readonly name: string }
  readonly spec: { readonly resources: { readonly requests: { readonly storage: string } } }
}

/** The objects of the chart by their kinds, as far as tests look into them. */
export interface Chart {
  readonly StatefulSet: {
    readonly metadata: object
    readonly spec: {
      readonly serviceName: string
      readonly replicas: number
      readonly selector: { readonly matchLabels: Labels }
      readonly template: {
        readonly metadata: { readonly labels: Labels }
        readonly spec: {
          readonly terminationGracePeriodSeconds: number
          readonly securityContext: { readonly runAsUser: number; readonly runAsGroup: number }
          readonly topologySpreadConstraints: readonly object[]
          readonly initContainers: readonly [Container]
          readonly containers: readonly [Container]
          readonly volumes: readonly object[]
        }
      }
      readonly volumeClaimTemplates: readonly [Claim]
    }
  }
  readonly PodDisruptionBudget: { readonly spec: object }
  readonly Service: { readonly spec: { readonly ports: readonly object[] } }
}

/** Reads the output of `helm template`. */
function objectsOf(text: string): Chart {
  const objects = parseAllDocuments(text).map((document) => document.toJS())
  return Object.fromEntries(objects.map((object) => [object.kind, object])) as unknown as Chart
}

/**
 * Renders the chart with Helm, in the namespace `shop`.
 * @throws Error with Helm's message if it refuses the values
 */
export function chart(values: object, { release = 'verdict', folder = chartFolder } = {}): Chart {
  if (helm === undefined) throw new Error('This machine has no Helm.')
  const args = ['template', release, folder, '--namespace', 'shop', '--values', '-']
  const env = { KUBECONFIG: devNull } // the test must not see the clusters of a developer
  return objectsOf(execFileSync(helm, args, { input: JSON.stringify(values), encoding: 'utf8', stdio: 'pipe', env }))
}

/** The variables of a container in a pod, as Kubernetes puts them together. */
export function environmentOf({ env }: Container, pod = 'verdict-0', secret = ''): Environment {
  const found = new Map<string, string>()
  for (const { name, valueFrom = {}, value = 'secretKeyRef' in valueFrom ? secret : pod } of env) {
    found.set(
      name,
      value.replaceAll(/\$\((\w+)\)/g, (_, known: string) => found.get(known) ?? ''),
    )
  }
  return Object.fromEntries(found)
}

/** Takes the chart of the previous release from Git, and writes it into a temporary folder. */
export function previousChart(): Disposable & { readonly path: string } {
  const folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-chart-'))
  const cwd = join(import.meta.dirname, '..', '..', '..')
  const input = execFileSync('git', ['archive', `${previousCommit}:infra/deploy/helm`], { cwd })
  execFileSync('tar', ['-x', '-C', folder.path], { input })
  return folder
}
