import { CommandError, type GroupMembers, typedName } from '@verdict/admin'
import { hasName, nameOf } from '@verdict/server'

/**
 * Finds a replica by its id or its name.
 * @throws CommandError if several have that name
 */
export function matchReplica(ids: readonly string[], text: string): string | undefined {
  const name = typedName(text)
  if (ids.includes(name)) return name
  const [found, ...others] = ids.filter((id) => hasName(id, name))
  if (others.length === 0) return found
  throw new CommandError(
    'usage',
    `${[found, ...others].join(' and ')} are both named ${name}. Pass the full id. Nothing was changed.`,
  )
}

/**
 * Finds an added replica. It may have its vote already, since a command may be given twice.
 * @throws CommandError
 */
export function matchAddedReplica(members: GroupMembers, text: string): string {
  const found = matchReplica(members.learners, text) ?? matchReplica(members.voters, text)
  if (found === undefined) throw noSuchReplica(members, text)
  return found
}

/**
 * Finds a replica to remove, by its id alone. The next replica that is added under a name takes it over, so a repeated
 * command with a name would remove the new one as well.
 * @throws CommandError
 */
export function matchLeavingReplica(members: GroupMembers, text: string): string {
  const name = typedName(text)
  const all = [...members.voters, ...members.learners]
  if (all.includes(name)) return name
  throw needsWholeId(
    all.filter((id) => hasName(id, name)),
    noSuchReplica(members, text),
  )
}

/** A replica, and the one that replaces it. */
export interface Replacement {
  /** Undefined if it was removed already, by the same command before. */
  readonly old: string | undefined
  readonly next: string
}

/**
 * Finds the two replicas of `group replace`, also if the command was interrupted, or done, and is given again.
 * @param successor the new replica, if it was named
 * @throws CommandError
 */
export function matchReplacement(members: GroupMembers, text: string, successor: string | undefined): Replacement {
  const name = typedName(text)
  const next = successor === undefined ? successorOf(members, name) : matchAddedReplica(members, successor)
  if (next === name) {
    throw new CommandError(
      'usage',
      `${name} cannot replace itself. Pass the full id of the new replica, as printed by \`verdict group add\`. Nothing was changed.`,
    )
  }
  const others = [...members.voters, ...members.learners].filter((id) => id !== next)
  if (others.includes(name)) return { old: name, next }
  const found = members.voters.filter((id) => id !== next && hasName(id, name))
  const isSameName = hasName(next, nameOf(name))
  if (found.length === 0 && isSameName) return { old: undefined, next }
  const [old] = found
  if (found.length === 1 && isSameName) return { old, next }
  throw needsWholeId(found, noSuchReplica(members, text, next))
}

/**
 * Finds the replacement if none was named.
 * @throws CommandError
 */
function successorOf(members: GroupMembers, name: string): string {
  const { voters, learners, silent } = members
  const [only, ...others] = learners.filter((id) => id !== name)
  if (only !== undefined && others.length === 0) return only
  if (only !== undefined) {
    throw new CommandError(
      'usage',
      `Several replicas were added: ${[only, ...others].join(', ')}. Choose one with --with, ` +
        'and remove those that have no store with `verdict group remove`.',
    )
  }
  const successors = voters.filter(
    (id) => id !== name && id !== nameOf(id) && hasName(id, nameOf(name)) && !silent.includes(id),
  )
  const [successor] = successors
  const isId = voters.includes(name) || nameOf(name) !== name
  if (successor !== undefined && successors.length === 1 && isId) return successor
  if (!voters.some((id) => hasName(id, nameOf(name)))) throw noSuchReplica(members, name)
  throw new CommandError(
    'usage',
    `No replica was added that could replace ${name}. Add one with \`verdict group add ${nameOf(name)} --folder DIR\`.` +
      (successor === undefined || isId
        ? ''
        : ` If ${successor} is the new replica, it is already a voter and there is nothing left to do.`),
  )
}

/** @param next the replacement, which may not have its vote yet */
export function noSuchReplica({ group, voters, learners }: GroupMembers, text: string, next?: string): CommandError {
  const all = [...voters, ...learners].join(', ')
  const rest =
    next === undefined || voters.includes(next)
      ? ''
      : ` If it has already been removed, make ${next} a voter with \`verdict group promote ${next}\`.`
  return new CommandError(
    'notFound',
    `${typedName(text)} is not a replica of ${group}, whose replicas are ${all}. Nothing was changed.${rest}`,
  )
}

function needsWholeId(sameNameIds: readonly string[], otherwise: CommandError): CommandError {
  if (sameNameIds.length === 0) return otherwise
  return new CommandError(
    'usage',
    `To remove a replica, pass its full id, because its name may have been reused: ${sameNameIds.join(' or ')}. Nothing was changed.`,
  )
}
