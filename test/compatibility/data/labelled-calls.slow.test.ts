/** The labels of deferred calls, through an upgrade from the previous release and back. */
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connectNats, systemClock, systemRandom } from '@verdict/runtime'
import { expect, test } from 'vitest'
import { isInstalled, startDatabase } from '../../../infra/servers/fixture.ts'
import { startNats } from '../../../infra/servers/nats.ts'
import type { CallList } from '../../../packages/cli/src/commands/call-list.ts'
import { startMemoryReplica } from '../../../packages/testing/test/memory-replica.ts'
import { type LabelledCalls, labelCalls } from './labelled-calls.ts'
import { hasCommit, previousCommit, startRelease } from './released-sources.ts'

const about = 'Überweisung 4711 📪'

test.skipIf(!hasCommit(previousCommit)).for(['LMDB', 'PostgreSQL', 'MariaDB', 'MySQL'] as const)(
  'the previous release stores, runs, relays and compensates a labelled call on %s',
  async (kind, { skip }) => {
    if (kind !== 'LMDB' && !isInstalled(kind)) skip(`${kind} is not available.`)
    await using end = new AsyncDisposableStack()
    const folder = end.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-labels-'))).path
    const url = kind === 'LMDB' ? undefined : (await startDatabase(end, { kind })).url
    const databaseOf = (name: string): string => url ?? join(folder, name)
    const { url: servers } = end.use(await startNats())
    const world = { clock: systemClock, random: systemRandom, bus: end.use(await connectNats({ servers, name: 'n1' })) }
    const coordinator = await startMemoryReplica(world)
    end.defer(() => coordinator.stop())
    const program = 'test/compatibility/data/labelled-calls.ts'
    const old = await startRelease<LabelledCalls>(previousCommit, program, servers, end)
    const ours = await labelCalls(servers, end)
    const switchTo = async (release: 'old' | 'ours', name: string, isDown = false): Promise<void> => {
      await Promise.all([old('stop', name), ours.stop(name)])
      await (release === 'old'
        ? old('start', name, databaseOf(name), isDown)
        : ours.start(name, databaseOf(name), isDown))
    }
    const list = async (...filter: string[]) =>
      ((await ours.run('call', 'list', 'payouts', ...filter)) as Partial<CallList>).calls
    const untilFailed = (operation: string, count: number) =>
      expect.poll(() => list('--failed', `--operation=${operation}`)).toHaveLength(count)

    // The previous release stores a call of a labelled transaction, and one with its own label.
    await switchTo('ours', 'cards')
    await switchTo('old', 'payouts')
    await ours.defer({ about }, {})
    await ours.defer({}, { about })
    await untilFailed('cancel', 2)

    // It runs a call that was stored with a label, and relays the next step to this release.
    await switchTo('ours', 'payouts', true)
    await ours.defer({ about }, {})
    await untilFailed('begin', 1)
    const key = (await list('--about=überweisung 47'))?.[0]?.key ?? ''
    expect(await old('run', 'call', 'show', 'payouts', key)).toMatchObject({ operation: 'begin', state: 'failed' })
    await switchTo('old', 'payouts')
    expect(await list('--about=4711')).toBeUndefined()
    await old('run', 'call', 'retry', 'payouts', key)
    await untilFailed('cancel', 3)

    // It receives a labelled call, and compensates it.
    await switchTo('ours', 'payouts')
    await switchTo('old', 'cards')
    await ours.defer({ about }, {})
    await untilFailed('cancel', 4)

    // It compensates a call that it finds in its table with a label, which the compensation keeps.
    await switchTo('ours', 'cards', true)
    await ours.defer({}, { about })
    await expect.poll(() => ours.run('call', 'list', 'cards')).toMatchObject({ calls: [{ about, state: 'failed' }] })
    await switchTo('old', 'cards')
    await old('run', 'call', 'retry', 'cards', '--failed')
    await untilFailed('cancel', 5)
    expect(await list('--about=4711')).toMatchObject([{ operation: 'cancel', about }])
  },
)
