import { CommandError, typedName } from '@verdict/admin'
import { withoutLogin } from '@verdict/protocol/internal'
import type { Random } from '@verdict/runtime'

const digits = '234567'

/** No vowels, so that the random part does not spell a word. */
const letters = `bcdfghjkmnpqrstvwxz${digits}`

/** Length of the random part after its digit: one id in a thousand million. */
const randomLetters = 6

const maxIdLength = 32

/**
 * Characters of a name that fit into an id. A longer name keeps its end, because that is where the names of related
 * replicas differ.
 */
export const maxNameLength: number = maxIdLength - 2 - randomLetters

const joinedPattern = new RegExp(`^(.+)-[${digits}][${letters}]{${randomLetters}}$`)

/**
 * Makes the id of a replica that joins a group: its name and a random part for each store. So the replica keeps its
 * name when its disk is replaced, and an empty store never uses the id of one that has voted.
 */
export function newReplicaId(name: string, random: Random): string {
  const [first = 0, ...others] = random.bytes(1 + randomLetters)
  const rest = others.map((byte) => letters.charAt(byte % letters.length))
  return `${name.slice(-maxNameLength)}-${digits.charAt(first % digits.length)}${rest.join('')}`
}

/**
 * Returns the name in the id of an added replica, which may be cut, or the whole id of a replica that the group began
 * with.
 */
export function nameOf(id: string): string {
  return joinedPattern.exec(id)?.[1] ?? id
}

/** Whether the name of the replica may be longer than the part in its id. */
export function isNameCut(id: string): boolean {
  const name = nameOf(id)
  return name !== id && name.length === maxNameLength
}

/** Whether a replica has this name. Several may: those that were added under it, and one that the group began with. */
export function hasName(id: string, name: string): boolean {
  return id === name || nameOf(id) === name.slice(-maxNameLength)
}

/**
 * Checks a name for a new replica.
 * @throws CommandError
 */
export function replicaName(text: string): string {
  const name = typedName(text)
  if (nameOf(name) !== name) {
    throw new CommandError(
      'usage',
      `${name} is a replica id, not a name. A new replica gets a new id, so pass only the name: ${nameOf(name)}.`,
    )
  }
  if (/^[a-z0-9-]+$/.test(name) && name.length <= maxIdLength) return name
  throw new CommandError(
    'usage',
    `${JSON.stringify(withoutLogin(text))} cannot be the name of a replica: expected 1 to ${maxIdLength} characters from a-z, 0-9 and "-".`,
  )
}
