import { CommandError } from '@verdict/admin'
import type { Manifest } from '@verdict/coordinator'
import {
  type GroupName,
  groupId,
  namespace,
  ownerName,
  ProtocolError,
  participantName,
  permissionsOf,
  type Role,
} from '@verdict/protocol'
import { relayOwnerOf } from '@verdict/protocol/internal'
import { hasName, nameOf, serverOwner, sharedLoginPermissions } from '@verdict/server'

/** Owner of the commands that log in as a replica, for example inside its container. */
const commandsOfReplicas = ownerName('replica')

/** Id of a group and the replicas that it began with, if they are known. The NATS user of a replica keeps its name. */
export interface FoundingMembers extends Pick<Manifest, 'name' | 'incarnation'> {
  readonly replicas: readonly string[]
}

/** One `--calls` option. */
export interface ClientCalls {
  readonly client: string
  readonly called: readonly string[]
}

/** Names of the services and people that use an installation. */
export interface ServiceNames {
  /** The replicas of the manifest by default. */
  readonly replicas?: readonly string[]
  readonly participants?: readonly string[]
  readonly clients?: readonly string[]
  /** The clients that may call only some participants. Every other client may call all. */
  readonly calls?: readonly ClientCalls[]
  readonly tools?: readonly string[]
  readonly operators?: readonly string[]
  /** Whether the login of each replica is also an operator, with the owner `replica`. True by default. */
  readonly replicaOperator?: boolean
  readonly namespace: string
}

/** A NATS user. A service with several roles is one user with the permissions of all. */
export interface NatsUser {
  readonly user: string
  readonly roles: readonly Role['kind'][]
  /**
   * Further roles whose permissions a replica's login has. They are not in `roles`, so that scripts can recognise a
   * replica by `['replica']`.
   */
  readonly additionalRoles?: readonly Role['kind'][]
  readonly publish: readonly string[]
  readonly subscribe: readonly string[]
}

/** What `verdict group permissions --json` prints. */
export interface GroupUsers {
  readonly group: string
  readonly users: readonly NatsUser[]
}

/**
 * Returns the NATS users for a group and all that use it.
 * @throws ProtocolError for an invalid name, CommandError if `calls` has a name that is not listed
 */
export function usersOf(manifest: FoundingMembers, parts: ServiceNames): GroupUsers {
  const group = groupId(manifest.name, manifest.incarnation)
  const { replicas = manifest.replicas } = parts
  // All replicas with the same name share one user.
  const loginOf = (replica: string): string =>
    `${manifest.name}-${manifest.replicas.find((founder) => hasName(replica, founder)) ?? nameOf(replica)}`
  const operatingReplicas = parts.replicaOperator === false ? [] : replicas
  const roles: readonly UserRole[] = [
    ...replicas.map((replica) => [loginOf(replica), { kind: 'replica', group, replica }] as const),
    ...operatingReplicas.map((replica) => [loginOf(replica), { kind: 'operator', owner: commandsOfReplicas }] as const),
    ...rolesOfServices(parts),
  ]
  return { group, users: mergeRoles(roles, parts) }
}

/**
 * Returns the NATS users for `verdict server --nats` and all that use it. The servers of a group share one user,
 * and the groups need not exist yet.
 * @throws ProtocolError for an invalid name, CommandError if `calls` has a name that is not listed, or a service has a
 *   name of the servers
 */
export function usersOfServers(groups: readonly GroupName[], parts: ServiceNames): GroupUsers {
  const servers = groups.map((group): NatsUser => {
    const permissions = sharedLoginPermissions(group, namespace(parts.namespace))
    return { user: `${group}-${serverOwner}`, roles: ['replica'], additionalRoles: ['operator'], ...permissions }
  })
  const others = mergeRoles(rolesOfServices(parts), parts)
  const taken = others.find(({ user }) => user === serverOwner || servers.some((each) => each.user === user))
  if (taken !== undefined)
    throw new CommandError('usage', `The name ${taken.user} is reserved for the servers. Choose another one.`)
  return { group: groups.join(), users: [...servers, ...others] }
}

type UserRole = readonly [user: string, role: Role]

function rolesOfServices(parts: ServiceNames): readonly UserRole[] {
  const { participants = [], clients = [], tools = [], operators = [] } = parts
  const owners = (kind: 'tool' | 'operator', names: readonly string[]): UserRole[] =>
    names.map((name) => [name, { kind, owner: ownerName(name) }])
  checkCalls(parts)
  return [
    ...participants.map((name) => [name, { kind: 'participant', participant: participantName(name) }] as const),
    ...clients.map((name) => [name, clientRole(name, parts)] as const),
    ...owners('tool', tools),
    ...owners('operator', operators),
  ]
}

function mergeRoles(roles: readonly UserRole[], parts: ServiceNames): readonly NatsUser[] {
  const users = new Map<string, NatsUser>()
  for (const [user, role] of roles) {
    const { publish, subscribe } = permissionsOf(role, namespace(parts.namespace))
    const existing = users.get(user)
    users.set(user, {
      user,
      ...(role.kind === 'operator' && role.owner === commandsOfReplicas && existing?.roles.includes('replica')
        ? { roles: existing.roles, additionalRoles: [role.kind] }
        : { ...existing, roles: [...new Set([...(existing?.roles ?? []), role.kind])] }),
      publish: [...new Set([...(existing?.publish ?? []), ...publish])],
      subscribe: [...new Set([...(existing?.subscribe ?? []), ...subscribe])],
    })
  }
  return [...users.values()]
}

/**
 * @throws CommandError `usage`, because a misspelled client would otherwise keep the permission to call every
 *   participant
 */
function checkCalls({ calls = [], clients = [], participants = [] }: ServiceNames): void {
  const check = (name: string, listed: readonly string[], option: string): void => {
    if (listed.includes(name)) return
    throw new CommandError(
      'usage',
      `--calls names ${name}, which is not in ${option}. Add it there, or correct the name.`,
    )
  }
  for (const { client, called } of calls) {
    check(client, clients, '--clients')
    for (const name of called) check(name, participants, '--participants')
  }
}

function clientRole(name: string, parts: ServiceNames): Role {
  const { calls = [], participants = [] } = parts
  const owner = ownerName(clientOwner(name, parts))
  const listed = calls.flatMap(({ client, called }) => (client === name ? called : []))
  if (listed.length === 0) return { kind: 'client', owner }
  // A service reaches its own database by a call, too.
  const own = participants.includes(name) ? [name] : []
  return { kind: 'client', owner, calls: [...listed, ...own].map(participantName) }
}

/**
 * The owner name of a user with the client role. A participant relays deferred calls under the first 24 characters of
 * its name.
 * @throws ProtocolError if another service or client has the same prefix, because NATS could not tell them apart
 */
function clientOwner(name: string, { participants = [], clients = [] }: ServiceNames): string {
  const owner = relayOwnerOf(name)
  if (owner === name || !participants.includes(name)) return name
  const other = [...participants, ...clients].find((each) => each !== name && relayOwnerOf(each) === owner)
  if (other === undefined) return owner
  throw new ProtocolError(
    'bad-name',
    `${name} cannot be listed under --clients, because its first ${owner.length} characters are the same as those of ${other}. NATS checks only these characters when a service forwards a deferred call, so one could act as the other. Rename one of them.`,
  )
}

/** Name of the variable that has a user's password in a server's configuration. */
export function passwordOf({ user }: Pick<NatsUser, 'user'>): string {
  return `NATS_PASSWORD_${user.toUpperCase().replaceAll('-', '_')}`
}

/**
 * Prints the users for the configuration file of a server.
 * @param passwords lines that define the password variables, if the server's environment does not have them
 * @param isShared whether all replicas have the same user
 */
export function describeForServer(
  { group, users }: GroupUsers,
  passwords?: readonly string[],
  isShared = false,
): string {
  const listOf = (subjects: readonly string[]): string =>
    subjects.map((subject) => `          ${JSON.stringify(subject)}\n`).join('')
  const blocks = users.map(
    (each) => `    {
      # ${[...each.roles, ...(each.additionalRoles ?? [])].join(', ')}
      user: ${JSON.stringify(each.user)}
      password: $${passwordOf(each)}
      permissions: {
        publish: [
${listOf(each.publish)}        ]
        subscribe: [
${listOf(each.subscribe)}        ]
      }
    }
`,
  )
  return `# NATS users and their permissions for the Verdict group ${group}.
${passwords?.join('\n') ?? describeVariables(users)}
# ${isShared ? 'All servers of a group share one user.' : 'Each replica has its own permissions, so generate this again when a replica joins.'}
authorization {
  users: [
${blocks.join('')}  ]
}
`
}

function describeVariables([first]: readonly NatsUser[]): string {
  return `# Define each password above this block, for example ${passwordOf(first ?? { user: '' })}: "…". With --passwords FILE, all passwords are defined here.
# NATS parses environment variables as configuration, so a password set there must contain quotes: otherwise it,em is read as it, and 12e4 not as a string.`
}

/** Prints the commands that create the users with nsc, for a server in operator mode. */
export function describeForNsc({ users }: GroupUsers): string {
  return users
    .map(
      ({ user, publish, subscribe }) =>
        `nsc add user --name ${user} --allow-pub '${publish.join(',')}' --allow-sub '${subscribe.join(',')}'\n`,
    )
    .join('')
}
