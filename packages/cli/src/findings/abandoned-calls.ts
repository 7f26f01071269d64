import { maxCountedCalls } from '@verdict/protocol/internal'
import { count, type Finding, urgentCallMs } from './finding.ts'
import type { Observation } from './observation.ts'

/** A service that was heard within this time, or whose calls have not been due for longer, may be restarting. */
const restartMs = 60_000

/**
 * Deferred calls of services that do not run, as reported by other services that use the same database.
 * @param retiring a service that counts as retired and stopped
 */
export function abandonedCalls(
  { instances = [], survey }: Pick<Observation, 'instances' | 'survey'>,
  retiring?: string,
): readonly Finding[] {
  const found = new Map<string, Finding>()
  for (const { participant: reporter, otherCalls = [] } of instances)
    for (const { participant: name, count: calls, dueForMs } of otherCalls) {
      const service = survey?.services.find(({ participant }) => participant === name)
      if (service === undefined && survey?.known !== survey?.services.length) continue
      const { reporting = 0, isConnected, isRetired, heardMs = Infinity } = service ?? {}
      // A call that was not counted may be overdue.
      const assumedMs = calls >= maxCountedCalls ? restartMs : 0
      const lateMs = isRetired ? Infinity : Math.min(heardMs, Math.max(dueForMs, assumedMs))
      if (name !== retiring && (reporting > 0 || isConnected || lateMs < restartMs)) continue
      found.set(name, {
        key: `abandoned calls ${name}`,
        level: lateMs > urgentCallMs ? 'act' : 'wait',
        services: [name],
        summary: `The database of ${reporter} holds at least ${count(calls, 'deferred call')} of ${name}, which will not run without a service of that name.`,
        data: 'Safe. The calls wait in the database.',
        blocked: 'The work of these calls is not done, although their transactions have committed.',
        recovery: `None, unless ${name} starts again.`,
        action: `Run an instance named ${name} until \`verdict call list ${name}\` finds no calls. See docs/guides/outbox.md#renaming-a-service.`,
        manual: 'docs/operate/runbooks/calls-waiting.md',
      })
    }
  return [...found.values()]
}
