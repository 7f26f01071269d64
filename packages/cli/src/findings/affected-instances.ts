import type { RunningInstance } from '@verdict/protocol'

/** Instances that a finding names, so that it stays short. */
const maxNamed = 3

/**
 * A sentence, after a space, that names the instances which report a problem. Empty if all instances of the service
 * report it, or none.
 */
export function describeAffected(
  instances: readonly RunningInstance[],
  isAffected: (instance: RunningInstance) => boolean | undefined,
): string {
  const names = instances.filter(isAffected).map(({ instance, process = instance }) => process)
  if (names.length === 0 || names.length === instances.length) return ''
  const more = names.length > maxNamed ? ` and ${names.length - maxNamed} more` : ''
  return ` Only ${names.length} of ${instances.length} instances ${names.length === 1 ? 'reports' : 'report'} this: ${names.slice(0, maxNamed).join('; ')}${more}.`
}

/**
 * Names the instances whose check of the database has this result. The cure identifies a result, because its
 * description contains numbers.
 */
export function describeAffectedByDatabase(instances: readonly RunningInstance[], cure: string): string {
  const examined = instances.filter(({ condition }) => condition !== undefined)
  return describeAffected(examined, ({ condition }) => condition?.findings.some((found) => found.cure === cure))
}
