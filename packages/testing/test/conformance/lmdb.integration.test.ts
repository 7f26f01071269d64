import { copyFileSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type LmdbResource, type LmdbSession, lmdb } from '@verdict/lmdb'
import type { ResourceHarness } from '@verdict/testing'
import { describe, test } from 'vitest'
import { describeTested } from './tested-resources.ts'

const harness: Omit<ResourceHarness<LmdbSession>, 'lacks'> = {
  async create() {
    const folder = mkdtempSync(join(tmpdir(), 'verdict-lmdb-'))
    const abandoned: LmdbResource[] = []
    let lives = 0
    let path = join(folder, 'store')
    let current: LmdbResource | undefined
    const open = (): LmdbResource => lmdb({ path, capacity: 100, durability: 'weak' })
    return {
      isShared: false,
      instance() {
        current = open()
        return current
      },
      read: async ({ store }, key) => (await store.get(key)) as string | undefined,
      readForUpdate: async ({ store }, key) => (await store.getForUpdate(key)) as string | undefined,
      write: ({ store }, key, value) => store.put(key, value),
      readBytes: async ({ store }, key) => (await store.get(key)) as Uint8Array | undefined,
      writeBytes: ({ store }, key, value) => store.put(key, value),
      changeSessionState: async (session) => void Object.assign(session, { left: true }),
      readSessionState: async (session) => Object.keys(session),
      committed: async (key) => current?.read(key) as string | undefined,
      // A killed process leaves the file as it is at this moment.
      async crash() {
        if (current) abandoned.push(current)
        lives += 1
        const next = join(folder, `life ${lives}`)
        mkdirSync(next)
        copyFileSync(join(path, 'data.mdb'), join(next, 'data.mdb'))
        path = next
      },
      async unfit() {
        await current?.stop()
        current = open()
        await current.start({ participant: 'another' as never })
        await current.stop()
        return open()
      },
      async dispose() {
        for (const resource of abandoned) await resource.stop()
        rmSync(folder, { recursive: true, force: true })
      },
    }
  },
}

describeTested('lmdb', harness, { describe, test })
