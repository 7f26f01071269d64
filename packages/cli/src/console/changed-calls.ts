import type { CallDetails } from '../commands/call.ts'
import type { CallList } from '../commands/call-list.ts'
import { type RunCommand, reasonOf } from './run-command.ts'

// An operator checks an external system before retrying or giving up a call. That check is void once someone else has
// stopped or retried the call, so these forms have a field `seen` with the version that the operator saw.

/** Changes whenever a call fails, or is stopped or retried, but not with each automatic attempt. */
export function versionOfCall({ state, due }: CallDetails): string {
  return state === 'waiting' ? state : `${state} ${due}`
}

/** Changes with the number of calls that a retry of all failed calls would run. */
export function versionOfList({ failed }: Pick<CallList, 'failed'>): string {
  return String(failed)
}

/** Why the command of a form must not run on the calls as they are now. Undefined if it may. */
export async function whyChanged(
  run: RunCommand,
  group: string,
  service: string,
  form: URLSearchParams,
): Promise<string | undefined> {
  const seen = form.get('seen')
  if (seen === null) return undefined
  const key = form.get('key')
  const args = ['--json', `--group=${group}`, '--', service]
  const found = await (key === null ? run('call', 'list', ...args) : run('call', 'show', ...args, key))
  if (found.out === '') return reasonOf(found)
  const advice = 'since you opened the form. Check this page, and send the command again if it is still right.'
  if (key === null)
    return versionOfList(JSON.parse(found.out) as CallList) === seen
      ? undefined
      : `The number of failed or stopped calls has changed ${advice}`
  const call = JSON.parse(found.out) as CallDetails
  // Every command refuses a discarded call by itself.
  return call.state === 'discarded' || versionOfCall(call) === seen ? undefined : `The call has changed ${advice}`
}
