import { cutText, type StatusReport } from '@verdict/protocol'
import type { NatsBus } from '@verdict/runtime'
import { diskSpace } from '@verdict/runtime/internal'

/** Describes the process of a replica and its machine for status reports. */
export function processFacts(
  dataFolder: string,
  bus: Pick<NatsBus, 'lacking'>,
): Pick<StatusReport, 'disk' | 'lacking' | 'startedBy'> {
  const [disk, lacking, startedBy] = [diskSpace(dataFolder), bus.lacking(), supervisorOf(process)]
  return {
    ...(disk !== undefined && { disk }),
    ...(lacking !== undefined && { lacking: cutText(lacking) }),
    ...(startedBy !== undefined && { startedBy }),
  }
}

/** Returns what starts a process again. A shell that systemd has started passes its variables on, but not its process id. */
export function supervisorOf({ env, pid }: Pick<NodeJS.Process, 'env' | 'pid'>): 'systemd' | 'kubernetes' | undefined {
  if (env.KUBERNETES_SERVICE_HOST !== undefined) return 'kubernetes'
  return env.SYSTEMD_EXEC_PID === String(pid) ? 'systemd' : undefined
}
