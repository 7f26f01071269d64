import type { GroupUsers } from '../../../packages/cli/src/commands/permissions.ts'
import type { Ended } from '../../../packages/cli/test/replica/replica.ts'

/** Whether a user loses the permission for a subject. */
export type IsWithdrawn = (user: string, subject: string, use: 'publish' | 'subscribe') => boolean

/**
 * A NATS configuration with the users that `verdict group permissions --json` has printed. Every password is `secret`.
 */
export function configurationOf({ out }: Ended, isWithdrawn: IsWithdrawn = () => false): string {
  const { users } = JSON.parse(out) as GroupUsers
  const known = users.map(({ user, publish, subscribe }) => ({
    user,
    password: 'secret',
    permissions: {
      publish: publish.filter((subject) => !isWithdrawn(user, subject, 'publish')),
      subscribe: subscribe.filter((subject) => !isWithdrawn(user, subject, 'subscribe')),
    },
  }))
  return `authorization: ${JSON.stringify({ users: known })}`
}
