/** The notes of operators in the rows of deferred calls, through an upgrade from the previous release and back. */
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connectNats, systemClock, systemRandom } from '@verdict/runtime'
import { expect, test } from 'vitest'
import { isInstalled, startDatabase } from '../../../infra/servers/fixture.ts'
import { startNats } from '../../../infra/servers/nats.ts'
import { startMemoryReplica } from '../../../packages/testing/test/memory-replica.ts'
import { type OperatedOutbox, operateOutbox, smtpError } from './operated-outbox.ts'
import { hasCommit, previousCommit, startRelease } from './released-sources.ts'

const signed = (because: string): string[] => ['--by=alice', `--because=${because}`, '--yes']
const noteOf = (because: string): string => `alice (cli): ${because}`
const lastError = expect.stringContaining(smtpError)

test.skipIf(!hasCommit(previousCommit)).for(['LMDB', 'PostgreSQL', 'MariaDB', 'MySQL'] as const)(
  'a stopped call keeps its error and its note on %s, and both releases can handle it',
  async (kind, { skip }) => {
    if (kind !== 'LMDB' && !isInstalled(kind)) skip(`${kind} is not available.`)
    await using end = new AsyncDisposableStack()
    const database =
      kind === 'LMDB'
        ? end.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-notes-'))).path
        : (await startDatabase(end, { kind })).url
    const { url: servers } = end.use(await startNats())
    const world = { clock: systemClock, random: systemRandom, bus: end.use(await connectNats({ servers, name: 'n1' })) }
    const coordinator = await startMemoryReplica(world)
    end.defer(() => coordinator.stop())
    const program = 'test/compatibility/data/operated-outbox.ts'
    const old = await startRelease<OperatedOutbox>(previousCommit, program, servers, end)
    const ours = await operateOutbox(servers, end)
    const show = (key: string) => ours.run('call', 'show', 'mailer', key)
    const showInOld = (key: string) => old('run', 'call', 'show', 'mailer', key)
    const deferFailing = async (): Promise<string> => {
      const key = await ours.defer(0)
      await expect.poll(() => show(key)).toMatchObject({ state: 'waiting', isBegun: false, lastError })
      return key
    }
    /** A call cannot be stopped during an attempt, so the command is repeated. */
    const stop = (key: string, command: () => Promise<unknown>): Promise<void> =>
      expect.poll(() => command().then(() => show(key))).toMatchObject({ state: 'failed' })

    await old('start', database)
    const stoppedByOld = await deferFailing()
    await stop(stoppedByOld, () => ours.run('call', 'stop', 'mailer', stoppedByOld, ...signed('before')))
    await old('stop')

    await ours.start(database)
    expect(await show(stoppedByOld)).toMatchObject({ state: 'failed', lastError, operatorNote: noteOf('before') })
    const [single, inBatch, untried] = [await deferFailing(), await deferFailing(), await ours.defer(3_600_000)]
    await stop(single, () => old('run', 'call', 'stop', 'mailer', single, ...signed('one')))
    await stop(inBatch, () => ours.run('call', 'stop', 'mailer', '--state=waiting', ...signed('"all" 📪')))
    const stopped = [
      { key: stoppedByOld, lastError, operatorNote: noteOf('before') },
      { key: single, lastError, operatorNote: noteOf('one') },
      { key: inBatch, lastError, operatorNote: noteOf('"all" 📪') },
      { key: untried, lastError: null, operatorNote: noteOf('"all" 📪') },
    ]
    for (const call of stopped) {
      expect(await show(call.key)).toMatchObject({ ...call, state: 'failed' })
      expect(await showInOld(call.key)).toMatchObject({ ...call, state: 'failed', reason: call.operatorNote })
      for (const paging of [[], ['--all']])
        expect((await ours.run('call', 'list', 'mailer', ...paging))['calls']).toContainEqual(
          expect.objectContaining(call),
        )
    }
    await ours.stop()

    await old('start', database)
    for (const call of stopped)
      expect(await showInOld(call.key)).toMatchObject({ ...call, state: 'failed', reason: call.operatorNote })
    expect(await old('run', 'call', 'list', 'mailer')).toMatchObject({ failed: 4 })
    await old('run', 'call', 'retry', 'mailer', single)
    await expect.poll(() => showInOld(single)).toMatchObject({ state: 'waiting', reason: lastError })
    await old('stop')

    await ours.start(database)
    expect(await show(single)).toMatchObject({ state: 'waiting', lastError, operatorNote: null })
    await stop(single, () => ours.run('call', 'stop', 'mailer', single, ...signed('again')))
    await ours.run('call', 'discard', 'mailer', single, ...signed('gone'))
    await ours.run('call', 'discard', 'mailer', '--failed', ...signed('gone'))
    for (const call of stopped)
      expect(await show(call.key)).toMatchObject({ ...call, state: 'discarded', operatorNote: noteOf('gone') })
  },
)
