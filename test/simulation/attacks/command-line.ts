import { namespace, ownerName } from '@verdict/protocol'
import { GroupClient } from '../../../packages/admin/src/requests/group-client.ts'
import { runCommand } from '../run-command.ts'
import { Run } from './client.ts'
import type { Stage } from './stage.ts'

/** Returns a function that runs a command of `verdict` against the group. */
export function commandLine(stage: Stage): (...args: string[]) => ReturnType<typeof runCommand> {
  const machine = stage.simulation.process('operator')
  machine.start()
  const groupClient = new GroupClient(machine.world, namespace(), ownerName('admin'), 1_000)
  return async (...args) => {
    const result = runCommand(groupClient, machine.world, ...args)
    const run = new Run(result)
    await stage.until(() => run.done)
    return await result
  }
}
