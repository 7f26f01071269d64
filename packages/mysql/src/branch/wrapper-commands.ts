// A wrapper on a connection may call a method of the driver's class that the service saved before startup:
//   pool.on('connection', (one) => { one.query = (...args) => savedQuery.apply(one, args) })
// That method passes its command straight to `addCommand`, and would bypass the checks of the branch. So the command is
// redirected to the client that called the wrapper.
import { hasWrappers, methodForWrapper } from '@verdict/sql'
import { methodOfCommand } from './client-call.ts'
import type { Method } from './driver-methods.ts'

/**
 * Sends a command through the client of the branch, if the running code is a wrapper.
 * @param target the client, or its connection
 * @returns whether the command has been dealt with
 */
export function divertCommand(target: object, command: object): boolean {
  if (methodForWrapper(target, 'query') === undefined) return false
  const method = methodOfCommand(command)
  // `execute` prepares its statement first, which the client does again.
  if (method === undefined) return 'query' in command
  methodForWrapper(target, method)?.(command)
  return true
}

/** Diverts the commands that wrappers send on a connection, if it has any wrappers. */
export function divertCommandsOf(connection: object): void {
  if (!hasWrappers(connection)) return
  const addCommand = Reflect.get(connection, 'addCommand') as Method
  Reflect.set(connection, 'addCommand', (command: object): unknown =>
    divertCommand(connection, command) ? command : Reflect.apply(addCommand, connection, [command]),
  )
}
