import { chmodSync, chownSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Host } from '../../hosts/host.ts'
import { type Container as ChartContainer, chart, environmentOf, type Probe } from '../files/chart.ts'
import type { Mount } from './container.ts'
import { type Platform, refuseOtherKeys } from './platform.ts'

const values = { image: 'verdict', secret: 'verdict', backupClaim: 'backups', revokedConfigMap: 'revoked' }

interface Volume {
  readonly name: string
  readonly emptyDir?: object
  readonly configMap?: object
  readonly persistentVolumeClaim?: { readonly claimName: string }
}

/** The rendered pod, as far as it concerns what runs in its container. */
interface Pod {
  readonly terminationGracePeriodSeconds: number
  readonly securityContext: { readonly runAsUser: number; readonly runAsGroup: number; readonly fsGroup: number }
  readonly volumes: readonly Volume[]
  readonly containers: readonly [PodContainer]
}

interface PodContainer extends ChartContainer {
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string; readonly readOnly?: boolean }[]
  readonly securityContext: {
    readonly allowPrivilegeEscalation?: boolean
    readonly readOnlyRootFilesystem?: boolean
    readonly capabilities?: { readonly drop: readonly string[] }
  }
}

const containerKeys = [
  ...['name', 'image', 'command', 'args', 'env', 'ports', 'resources', 'securityContext', 'volumeMounts'],
  ...['startupProbe', 'livenessProbe', 'readinessProbe'],
]

/** The pods of the chart, with backups and revoked tokens. */
export function chartPlatform(): Platform {
  const { serviceName, template } = chart(values).StatefulSet.spec
  const pod = template.spec as unknown as Pod
  const [container] = pod.containers
  refuseOtherKeys('the container', container, containerKeys)
  const { runAsUser, runAsGroup } = pod.securityContext
  const probes = [container.startupProbe, container.livenessProbe, container.readinessProbe]
  return (index, secret, folder) => {
    const hostname = `verdict-${index}`
    return {
      dnsName: `${hostname}.${serviceName}.shop.svc`,
      spec: {
        hostname,
        entrypoint: container.command,
        command: container.args,
        environment: environmentOf(container, hostname, `${secret}\n`), // `kubectl create secret` keeps the line break
        mounts: mountsOf(pod, hostname, folder),
        user: `${runAsUser}:${runAsGroup}`,
        restrictions: restrictionsOf(container),
        hasReadOnlyRoot: container.securityContext.readOnlyRootFilesystem === true,
      },
      graceSeconds: pod.terminationGracePeriodSeconds,
      isHealthy: async (_, host) =>
        (await Promise.all(probes.map((probe) => passes(probe, container, host)))).every(Boolean),
    }
  }
}

function restrictionsOf({ securityContext }: PodContainer): string[] {
  const known = ['allowPrivilegeEscalation', 'readOnlyRootFilesystem', 'capabilities']
  refuseOtherKeys('the security context', securityContext, known)
  const { allowPrivilegeEscalation, capabilities } = securityContext
  return [
    ...(allowPrivilegeEscalation === false ? ['--no-new-privs'] : []),
    ...(capabilities?.drop ?? []).map((name) => `--bounding-set=-${name.toLowerCase()}`),
  ]
}

/** As with a kubelet, a volume belongs to root, and only `fsGroup` lets the container write to it. */
function mountsOf({ containers: [container], volumes, securityContext }: Pod, pod: string, folder: string): Mount[] {
  return container.volumeMounts.map(({ name, mountPath, readOnly = false }) => {
    const volume = volumes.find((each) => each.name === name) // undefined for the pod's own claim
    const source = join(folder, `volume-${volume?.persistentVolumeClaim?.claimName ?? `${name}-${pod}`}`)
    mkdirSync(source, { recursive: true })
    chownSync(source, 0, securityContext.fsGroup)
    chmodSync(source, volume?.emptyDir === undefined ? 0o2775 : 0o2777)
    if (volume === undefined) mkdirSync(join(source, 'lost+found'), { recursive: true, mode: 0o700 })
    if (volume?.configMap !== undefined) writeFileSync(join(source, 'revoked'), '')
    return { source, target: mountPath, isReadOnly: readOnly }
  })
}

/** Sends the request of a probe to the address of the pod, as a kubelet does. */
async function passes({ httpGet: { path, port } }: Probe, { ports }: PodContainer, host: Host): Promise<boolean> {
  const number = ports.find(({ name }) => name === port)?.containerPort
  const script = `exec 3<>"/dev/tcp/$1" && printf 'GET %s HTTP/1.0\\r\\n\\r\\n' "$2" >&3 && exec head -n 1 <&3`
  const { output } = await host.run(['bash', '--norc', '-c', script, 'probe', `${host.address}/${number}`, path])
  return /^HTTP\/1\.[01] 200 /.test(output)
}
