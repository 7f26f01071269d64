/** A replica and a service of this version beside the real code of the previous release, which is read from Git. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { startNats } from '../../../infra/servers/nats.ts'
import { type Half, startHalf } from './mixed-group.ts'
import type { Commands } from './previous-release.ts'
import { hasCommit, previousCommit, previousVersion, startRelease } from './released-sources.ts'
import type { Lookup, Name, Visit } from './visited-service.ts'

const chains: readonly { readonly owner: Name; readonly path: readonly Name[] }[] = [
  { owner: 'new', path: ['old', 'new'] },
  { owner: 'new', path: ['new', 'old'] },
  { owner: 'old', path: ['old', 'new'] },
  { owner: 'old', path: ['new', 'old'] },
]

describe.skipIf(!hasCommit(previousCommit)).each(['old', 'new'] as const)(
  `beside release ${previousVersion}, with the %s leader`,
  (leader) => {
    const end = new AsyncDisposableStack()
    let services: Record<Name, Half>

    beforeAll(async () => {
      const { url: servers } = end.use(await startNats())
      const ask = await startRelease<Commands>(
        previousCommit,
        'test/compatibility/data/previous-release.ts',
        servers,
        end,
      )
      expect(await ask('version')).toBe(previousVersion)
      const group = { manifest: await ask('manifest'), leader }
      const [ours] = await Promise.all([startHalf('new', group, servers, end), ask('start', group)])
      services = {
        old: {
          role: () => ask('role'),
          stall: () => ask('stall'),
          transact: (visit) => ask('transact', visit),
          lookUp: (lookups) => ask('lookUp', lookups),
          setStuck: (isStuck) => ask('setStuck', isStuck),
          snapshot: (key) => ask('snapshot', key),
          read: (key) => ask('read', key),
        },
        new: ours,
      }
    })
    afterAll(() => end.disposeAsync())

    /** Waits until both services have this value, and no branch. */
    async function expectSettled(key: string, value: number | undefined): Promise<void> {
      for (const service of Object.values(services))
        await expect.poll(() => service.read(key)).toEqual({ value, held: 0 })
    }

    test('the intended replica leads', async () => {
      await expect.poll(() => services[leader].role()).toBe('leader')
    })

    test('the group commits again under the same leader after the follower has stalled', async () => {
      await services[leader === 'old' ? 'new' : 'old'].stall()
      await expect.poll(() => services[leader].role()).toBe('leader')
      const visit: Visit = { key: 'after a stall', path: ['old', 'new'], by: 'operation', isRefused: false }
      expect(await services[leader].transact(visit)).toBe('committed')
      await expectSettled(visit.key, 1)
    })

    test.each([
      ['new', 'old'],
      ['old', 'new'],
    ] as const)('a call that the %s owner defers runs once in the %s service', async (owner, called) => {
      const key = `deferred by ${owner}`
      expect(await services[owner].transact({ key, path: [called], by: 'deferred call', isRefused: false })).toBe(
        'committed',
      )
      await expect.poll(() => services[called].read(key)).toEqual({ value: 1, held: 0 })
    })

    test.each([
      ['new', 'old'],
      ['old', 'new'],
    ] as const)('R38: a call of the %s owner waits for an earlier commit in the %s service', async (owner, called) => {
      const visit: Visit = { key: `stuck in ${called}`, path: [called, owner], by: 'operation', isRefused: false }
      const lookups = (['transaction', 'ordered submit'] as const).flatMap((by): Lookup[] => [
        { key: visit.key, first: owner, by },
        { key: visit.key, first: owner, by, waitForCommits: 'always' },
      ])
      await services[called].setStuck(true)
      try {
        expect(await services[owner].transact(visit)).toBe('committed')
        expect(await services[owner].lookUp(lookups)).toEqual(lookups.map(() => 'lock-timeout'))
      } finally {
        await services[called].setStuck(false)
      }
      await expectSettled(visit.key, 1)
      expect(await services[owner].lookUp(lookups)).toEqual(lookups.map(() => 1))
    })

    describe.each(chains)('a chain from the $owner owner through $path', ({ owner, path }) => {
      const visitBy = (by: Visit['by'], isRefused: boolean): Visit => ({
        key: [owner, path, by, isRefused].join(),
        path,
        by,
        isRefused,
      })

      test.each(['operation', 'HTTP request'] as const)('writes once in each service by %s', async (by) => {
        const visit = visitBy(by, false)
        expect(await services[owner].transact(visit)).toBe('committed')
        await expectSettled(visit.key, 1)
        expect(await services[owner].snapshot(visit.key)).toEqual([1, 1])
      })

      test('H9: aborts in both services if the last one sends a writing request to an undeclared origin', async () => {
        const visit = { ...visitBy('operation', false), key: [owner, path, 'elsewhere'].join(), postsElsewhere: true }
        expect(await services[owner].transact(visit)).toBe('nested-call')
        await expectSettled(visit.key, undefined)
      })

      test.each([
        ['operation', 'sold-out'],
        ['HTTP request', 'http-409'],
      ] as const)('aborts in both services if its last %s is refused', async (by, code) => {
        const visit = visitBy(by, true)
        expect(await services[owner].transact(visit)).toBe(code)
        await expectSettled(visit.key, undefined)
      })
    })
  },
)
