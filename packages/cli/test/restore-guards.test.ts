import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { GroupClient } from '@verdict/admin'
import { groupIdOf, makeManifest } from '@verdict/coordinator'
import { namespace, ownerName, type Token } from '@verdict/protocol'
import { systemRandom, type World } from '@verdict/runtime'
import { formatSecret, isServerVolume, newSecret } from '@verdict/server'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { differenceFromGroup } from '../../participant/src/core/store-differences.ts'
import { refuseMisplacedRestore, refuseUnfinishedRestore } from '../../server/src/server/unfinished-restore.ts'
import { Volume } from '../../server/src/server/volume.ts'
import type { CommandContext } from '../src/command-context.ts'
import { runProgram } from '../src/program.ts'
import type { ConnectionOptions } from '../src/requests/connection.ts'
import { FakeGroup, group, manifest, nowMs } from './fake-group.ts'

let data: string

beforeEach(() => {
  data = mkdtempSync(join(tmpdir(), 'verdict-restore-guards-'))
})

afterEach(() => {
  vi.unstubAllEnvs()
  rmSync(data, { recursive: true })
})

function write(path: string, text = ''): void {
  mkdirSync(dirname(join(data, path)), { recursive: true })
  writeFileSync(join(data, path), text)
}

/** Simulates only the requests, because the rest of a restore uses files and real random numbers. */
function connectionTo({ simulation }: FakeGroup): CommandContext['withGroupClient'] {
  return async <T>({ timeout }: ConnectionOptions, use: (client: GroupClient) => Promise<T>): Promise<T> => {
    let result: PromiseSettledResult<T> | undefined
    const main = async (world: World): Promise<void> => {
      const client = new GroupClient(world, namespace(), ownerName('cli'), timeout * 1000)
      result = (await Promise.allSettled([use(client)]))[0]
    }
    simulation.process('cli', main).start()
    await simulation.runUntil(() => result !== undefined, { withinMs: 60_000 })
    if (result?.status !== 'fulfilled') throw result?.reason
    return result.value
  }
}

describe('a server', () => {
  const start = (): void => refuseMisplacedRestore(data, 'n1', isServerVolume)

  test.each([[['n1/restore.json']], [['some/where/restore.json']], [['n1/manifest.json', 'n1/n1/data.mdb']]])(
    'with %j in its volume starts only if it has its own store',
    (files) => {
      for (const file of files) write(file)
      expect(start).toThrow(`--data ${dirname(join(data, files[0] ?? ''))},`)
      write('n1/data.mdb')
      expect(start).not.toThrow()
    },
  )

  test('starts beside a restore that was moved aside, but founds no group there', async () => {
    for (const file of ['restore.json', 'server.json', 'n1/data.mdb']) write(`old/${file}`)
    expect(start).not.toThrow()
    const volume = new Volume(data, 'n1')
    await expect(volume.found(manifest).finally(() => volume.release())).rejects.toThrow('an empty group')
  })

  test.each(['', 'null', '{}'])('without a store names a restore.json with the content %j as damaged', (text) => {
    write('restore.json', text)
    expect(() => refuseUnfinishedRestore(data, 'n1')).toThrow('restore.json is empty or damaged')
  })
})

describe('verdict restore', () => {
  /** The backup has no group, so a run that passes the guards fails when it reads the manifest. */
  const passed = /manifest\.json/

  async function restore(
    running: FakeGroup,
    { folder = 'volume', of = group, flags = ['--yes'] } = {},
  ): Promise<string> {
    write('backup/backup.json', JSON.stringify({ version: 1, group: of, takenAt: '2026-03-01', dumps: [] }))
    const paths = ['--from', join(data, 'backup'), '--folder', join(data, folder)]
    const lines: string[] = []
    const terminal = {
      out() {},
      err: (text: string) => void lines.push(text),
      paint: (_: string, text: string) => text,
    }
    const context = { terminal, wallMs: () => nowMs, random: systemRandom, withGroupClient: connectionTo(running) }
    await runProgram(['restore', 'n1', ...paths, '--database', 'orders=ORDERS_URL', ...flags], '1.2.3', context)
    return lines.join('')
  }

  beforeEach(() => {
    vi.stubEnv('VERDICT_PEERS', 'n1=127.0.0.1:4222')
    vi.stubEnv('VERDICT_SECRET', formatSecret(newSecret(systemRandom, 1, Date.now())))
  })

  test('refuses while servers of the old group answer, and names them', async () => {
    const withLeader = await restore(new FakeGroup({ leader: 'n2', silent: ['n1'] }))
    expect(withLeader).toMatch(/Nothing was changed.*VERDICT_PEERS: n2, n3\./)
    expect(await restore(new FakeGroup({ silent: ['n1', 'n2'] }))).toMatch(/Nothing was changed.*VERDICT_PEERS: n3\./)
  })

  test('without --yes checks a backup although the old group answers', async () => {
    const err = await restore(new FakeGroup({ leader: 'n1' }), { flags: [] })
    expect(err).toContain('still answers')
    expect(err).toMatch(passed)
  })

  test('continues if no server answers, or another group with the same name', async () => {
    expect(await restore(new FakeGroup({ silent: ['n1', 'n2', 'n3'] }))).toMatch(passed)
    const of = groupIdOf(makeManifest('main', ['n1'], systemRandom))
    expect(await restore(new FakeGroup({ leader: 'n1' }), { of })).toMatch(passed)
  })

  test("refuses the folder of a store, but not a volume with its server's name", async () => {
    const attempt = (): Promise<string> => restore(new FakeGroup({ silent: ['n1', 'n2', 'n3'] }), { folder: 'n1' })
    expect(await attempt()).toMatch(passed)
    vi.stubEnv('VERDICT_DATA', data)
    expect(await attempt()).toContain(`--folder ${data}\n`)
    vi.stubEnv('VERDICT_DATA', undefined)
    write('server.json')
    expect(await attempt()).toContain(`--folder ${data}\n`)
  })
})

describe('the database from before a restore', () => {
  const old = { mark: 'a'.repeat(20) as Token, text: 'the old database' }
  const store = { mark: 'b'.repeat(20) as Token, text: 'the restored database' }
  const back = ['store', 'back', 'payments', '--to', old.mark, '--by', 'alice', '--because', 'an error', '--yes']
  const movedBy = (owner: string): FakeGroup => {
    const lastMove = { by: 'alice', as: ownerName(owner), because: 'a test', atMs: nowMs }
    return new FakeGroup({ leader: 'n1', store, moved: { leftStores: [old], lastMove } })
  }

  test('is refused with the name of the restored one, and without a command', () => {
    const reply = { type: 'recalled', group, other: store, wasLeft: true, wasRestored: true } as const
    const message = differenceFromGroup('payments', old, reply)?.message
    expect(message).toMatch(/verdict restore.*the restored database/)
    expect(message).not.toContain('store back')
  })

  test('is accepted by store back only with a further flag', async () => {
    const restored = movedBy('restore')
    const flag = '--accept-partial-transactions'
    expect(await restored.run(...back)).toMatchObject({ code: 5, err: expect.stringContaining(flag) })
    expect(restored.moves).toEqual([])
    expect(await restored.run(...back, flag)).toMatchObject({ code: 0 })
    expect(await movedBy('ops').run(...back)).toMatchObject({ code: 0 })
  })
})
