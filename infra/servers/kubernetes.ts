import { join } from 'node:path'
import { condaForgeCommands, helmProgram, installedProgram } from './programs.ts'

/** The package of conda-forge that contains each program, other than Helm. */
const packages = {
  etcd: 'etcd',
  kubectl: 'kubernetes-client',
  'kube-apiserver': 'kubernetes-server',
  'kube-controller-manager': 'kubernetes-server',
  'kube-scheduler': 'kubernetes-server',
} as const

export type KubernetesProgram = keyof typeof packages | 'helm'

/**
 * The path of a program of Kubernetes: from `PATH`, or else from conda-forge. Undefined where no `micromamba` is on
 * `PATH` either. Always give the program an explicit kubeconfig, so that it cannot reach the clusters of a developer.
 * @throws Error when it cannot be fetched.
 */
export function kubernetesProgram(program: KubernetesProgram): string | undefined {
  if (program === 'helm') return helmProgram()
  const installed = installedProgram(program)
  if (installed !== undefined) return installed
  const commands = condaForgeCommands(packages[program])
  return commands && join(commands, program)
}
