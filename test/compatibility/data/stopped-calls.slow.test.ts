/** Bulk retries, while the command line and the service run different releases. */
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connectNats, systemClock, systemRandom } from '@verdict/runtime'
import { expect, test } from 'vitest'
import { startNats } from '../../../infra/servers/nats.ts'
import { startMemoryReplica } from '../../../packages/testing/test/memory-replica.ts'
import { type OperatedOutbox, operateOutbox } from './operated-outbox.ts'
import { hasCommit, previousCommit, startRelease } from './released-sources.ts'

const bulkRetries = [['--failed'], ['--all'], ['--state=failed', '--yes'], ['--operation=send', '--yes']]

test.skipIf(!hasCommit(previousCommit))(
  'no bulk retry runs a stopped call if the service or the command line runs the previous release',
  async () => {
    await using end = new AsyncDisposableStack()
    const folder = end.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-stopped-'))).path
    const { url: servers } = end.use(await startNats())
    const world = { clock: systemClock, random: systemRandom, bus: end.use(await connectNats({ servers, name: 'n1' })) }
    const coordinator = await startMemoryReplica(world)
    end.defer(() => coordinator.stop())
    const program = 'test/compatibility/data/operated-outbox.ts'
    const old = await startRelease<OperatedOutbox>(previousCommit, program, servers, end)
    const ours = await operateOutbox(servers, end)
    const stop = (key: string) => ours.run('call', 'stop', 'mailer', key, '--by=bob', '--because=DO NOT SEND', '--yes')

    await old('start', folder)
    const [key] = [await ours.defer(3_600_000), await ours.defer(3_600_000)]
    const show = () => ours.run('call', 'show', 'mailer', key)
    const stopped = { state: 'failed', operatorNote: 'bob (cli): DO NOT SEND' }
    await stop(key)
    expect(await ours.run('call', 'retry', 'mailer', '--all')).toMatchObject({ retried: 1, stopped: 1 })
    for (const options of [...bulkRetries, ['--state=stopped']]) {
      await ours.run('call', 'retry', 'mailer', ...options)
      expect(await show(), options.join(' ')).toMatchObject(stopped)
    }
    expect(await ours.run('call', 'retry', 'mailer', '--state=stopped', '--yes')).toMatchObject({ retried: 1 })
    expect(await show()).toMatchObject({ state: 'waiting' })

    await old('stop')
    await ours.start(folder)
    await stop(key)
    for (const options of bulkRetries) {
      await old('run', 'call', 'retry', 'mailer', ...options)
      expect(await show(), options.join(' ')).toMatchObject(stopped)
    }
    expect(await old('run', 'call', 'retry', 'mailer', key)).toMatchObject({ retried: 1 })
  },
)
