import {
  type GroupId,
  type GroupName,
  type Namespace,
  type OwnerName,
  ownerName,
  type ParticipantName,
  type Permissions,
  permissionsOf,
  type Role,
  subjects,
} from '@verdict/protocol'
import { beaconFilter } from '@verdict/runtime/internal'

/** The roles that `verdict token` offers. The first is the default. */
export const tokenRoles = ['service', 'participant', 'client', 'tool', 'operator'] as const

/** Each role has its own signing key. A server signs the last two for itself. */
export const roles: readonly RoleName[] = [...tokenRoles, 'replica', 'server']

export type RoleName = (typeof tokenRoles)[number] | 'replica' | 'server'

/** The owner as which servers change the members of their group. */
export const serverOwner: OwnerName = ownerName('server')

/** The subject on which the servers of a group send their cards. */
export function cardSubject(namespace: Namespace, groupName: string): string {
  return `${namespace}.v1.server.${groupName}`
}

/** The subjects on which services address a group by its id. */
export function serviceSubjects(namespace: Namespace): readonly string[] {
  const of = subjects(namespace)
  const any = '*' as never
  return [of.vote(any, any), of.group(any, any)]
}

/** What a server needs besides the permissions of its replica. */
export function serverPermissions(namespace: Namespace): Permissions {
  const operator = permissionsOf({ kind: 'operator', owner: serverOwner }, namespace)
  const cards = cardSubject(namespace, '*')
  return {
    holder: 'a server',
    publish: [...operator.publish, cards],
    subscribe: [...operator.subscribe, cards, ...serviceSubjects(namespace)],
    dispensable: [],
  }
}

/**
 * What the one login of all servers needs at a NATS that the operator runs. It has wildcards, because the ids of the
 * group and its replicas are random.
 */
export function sharedLoginPermissions(
  group: GroupName,
  namespace: Namespace,
): Pick<Permissions, 'publish' | 'subscribe'> {
  const id = `${group}_zzzzzzzzzzzzz` as GroupId
  const all = [permissionsOf({ kind: 'replica', group: id, replica: '*' }, namespace), serverPermissions(namespace)]
  const listOf = (kind: 'publish' | 'subscribe'): readonly string[] => [
    ...new Set(all.flatMap((each) => each[kind]).map((subject) => subject.replace(id, '*'))),
  ]
  return { publish: listOf('publish'), subscribe: listOf('subscribe') }
}

/** Valid names that occur in no other subject, and the parts of a token that NATS puts in their places. */
const placeholders = {
  zname: '{{name()}}',
  zcalls: '{{tag(calls)}}',
  zgroup_zzzzzzzzzzzzz: '{{tag(group)}}',
  zgroup: '{{tag(hello)}}',
} as const

const participant: Role = { kind: 'participant', participant: 'zname' as ParticipantName }
const owner = 'zname' as OwnerName
const client: Role = { kind: 'client', owner, calls: ['zcalls' as ParticipantName] }

const rolesOf: Readonly<Record<Exclude<RoleName, 'server'>, readonly Role[]>> = {
  service: [participant, client],
  participant: [participant],
  client: [client],
  tool: [{ kind: 'tool', owner }],
  operator: [{ kind: 'operator', owner }, client], // `verdict backup` opens a snapshot
  replica: [{ kind: 'replica', group: 'zgroup_zzzzzzzzzzzzz' as GroupId, replica: 'zname' }],
}

/**
 * Returns the subjects of a role as templates. Tokens therefore contain no subjects, and stay valid when a release adds
 * some.
 */
export function templatesOf(role: RoleName, namespace: Namespace): Pick<Permissions, 'publish' | 'subscribe'> {
  const all =
    role === 'server' ? [serverPermissions(namespace)] : rolesOf[role].map((each) => permissionsOf(each, namespace))
  const fill = (subject: string): string =>
    subject.replaceAll(/(?<=\.)z\w+/g, (token) => placeholders[token as keyof typeof placeholders] ?? token)
  const listOf = (kind: 'publish' | 'subscribe'): readonly string[] => [
    ...new Set(all.flatMap((each) => each[kind]).map(fill)),
  ]
  // Only a server may publish beacons, because they direct all other processes to a NATS server.
  return role === 'server'
    ? { publish: [...listOf('publish'), beaconFilter], subscribe: listOf('subscribe') }
    : { publish: listOf('publish'), subscribe: [...listOf('subscribe'), beaconFilter] }
}
