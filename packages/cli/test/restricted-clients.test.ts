import { expect, test } from 'vitest'
import type { GroupUsers, NatsUser } from '../src/commands/permissions.ts'
import { FakeGroup } from './fake-group.ts'

const names = ['--participants', 'orders,stock,ledger,mail', '--clients', 'orders,desk']

const printed = (...args: string[]) => new FakeGroup({ leader: 'n1' }).run('group', 'permissions', ...names, ...args)

async function usersWith(...args: string[]): Promise<readonly NatsUser[]> {
  return (JSON.parse((await printed('--json', ...args)).out) as GroupUsers).users
}

/** The participants in the subjects on which `orders` may publish calls. */
function calledByOrders(users: readonly NatsUser[]): Set<string> {
  const { publish = [] } = users.find(({ user }) => user === 'orders') ?? {}
  return new Set(publish.flatMap((subject) => /\.call\.([^.]+)/.exec(subject)?.[1] ?? []))
}

test('--calls restricts a client to the listed participants and its own, and changes no other user', async () => {
  const open = await usersWith()
  const restricted = await usersWith('--calls', 'orders=stock', '--calls', 'orders=ledger')
  expect(calledByOrders(open)).toEqual(new Set(['*']))
  expect(calledByOrders(restricted)).toEqual(new Set(['stock', 'ledger', 'orders', '_']))
  const others = (users: readonly NatsUser[]) => users.filter(({ user }) => user !== 'orders')
  expect(others(restricted)).toEqual(others(open))
})

test.each([
  ['odrers=stock', 'odrers, which is not in --clients'],
  ['orders=stock,*', '*, which is not in --participants'],
  ['orders', 'such as orders=stock,ledger'],
  ['orders=', 'such as orders=stock,ledger'],
  ['orders=stock,desk=mail', 'such as orders=stock,ledger'],
])('--calls %s is a usage error', async (calls, message) => {
  expect(await printed('--calls', calls)).toMatchObject({ code: 2, out: '', err: expect.stringContaining(message) })
})
