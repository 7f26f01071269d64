import { namespace, ownerName } from '@verdict/protocol'
import type { SimulatedProcess } from '@verdict/runtime/simulated'
import { GroupClient } from '../../../packages/admin/src/requests/group-client.ts'
import type { Stage } from '../attacks/stage.ts'
import { runCommand } from '../run-command.ts'

/** Runs `verdict group transfer`, and waits for the next leader. */
export async function transferLeadership(stage: Stage): Promise<void> {
  const { simulation, group } = stage
  const old = group.leader
  const command = simulation.process(`command-${simulation.processes.size}`, async (world) => {
    await runCommand(new GroupClient(world, namespace(), ownerName('admin'), 5_000), world, 'group', 'transfer')
    command.crash()
  })
  command.start()
  await stage.newLeader(old)
}

/** Stops a server gracefully, starts it again after a second, and waits until it has caught up. */
async function restart(stage: Stage, replica: SimulatedProcess): Promise<void> {
  const { cluster, group } = stage
  void cluster.stopGracefully(replica)
  await stage.until(() => !replica.running)
  await stage.pass(1_000)
  const { lastIndex } = group.status()
  replica.start()
  await stage.until(
    () => group.running().length === group.replicas.length && group.status(replica).lastIndex >= lastIndex,
  )
}

/**
 * Restarts the server of the present leader, as many times as there are servers. That is the worst order for a rolling
 * restart.
 */
export async function restartInTurn(stage: Stage): Promise<void> {
  for (let count = 0; count < stage.group.replicas.length; count += 1) await restart(stage, stage.group.leader)
}
