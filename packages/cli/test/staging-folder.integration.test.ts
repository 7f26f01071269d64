import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, test, vi } from 'vitest'
import { moveIntoPlace, withStagingFolder } from '../../server/src/store/staging-folder.ts'

const flushed = vi.hoisted((): string[] => [])
vi.mock('@verdict/runtime', async (original) => ({
  ...(await original<typeof import('@verdict/runtime')>()),
  flushNames: async (folder: string) => void flushed.push(folder),
}))

const made = (): string => {
  const draft = mkdtempSync(join(tmpdir(), 'verdict-draft-'))
  writeFileSync(join(draft, 'data'), 'half of it')
  return draft
}

test('a staging folder is removed when its command is interrupted', async () => {
  const draft = made()
  const module = pathToFileURL(join(import.meta.dirname, '../../server/src/store/staging-folder.ts')).href
  const program = `import { withStagingFolder } from '${module}'
    setInterval(() => {}, 1000)
    await withStagingFolder(${JSON.stringify(draft)}, () => new Promise(() => console.log('copying')))`
  const child = spawn(process.execPath, ['--conditions=@verdict/source', '--input-type=module', '--eval', program], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  await once(child.stdout, 'data')
  child.kill('SIGINT')
  expect(await once(child, 'exit')).toEqual([null, 'SIGINT'])
  expect(existsSync(draft)).toBe(false)
})

test('a signal during the move leaves the target complete or absent', async () => {
  const draft = made()
  const target = `${draft}-target`
  for (let file = 1; file < 2_000; file += 1) writeFileSync(join(draft, `${file}`), '')
  const module = pathToFileURL(join(import.meta.dirname, '../../server/src/store/staging-folder.ts')).href
  // The only thread of the pool is busy, so an asynchronous rename would run just after the removal has begun.
  const program = `import { moveIntoPlace, withStagingFolder } from '${module}'
    import { pbkdf2 } from 'node:crypto'
    import { stat } from 'node:fs'
    const [target, draft] = ${JSON.stringify([target, draft])}
    await withStagingFolder(draft, () => {
      void moveIntoPlace(target, draft)
      stat(draft, () => process.emit('SIGTERM', 'SIGTERM'))
      pbkdf2('', '', 20_000, 32, 'sha256', () => {})
      return new Promise(() => {})
    })`
  const child = spawn(process.execPath, ['--conditions=@verdict/source', '--input-type=module', '--eval', program], {
    env: { ...process.env, UV_THREADPOOL_SIZE: '1' },
    stdio: 'inherit',
  })
  const ending = await once(child, 'exit')
  expect(existsSync(target) ? readdirSync(target).length : 'absent').toBeOneOf([2_000, 'absent'])
  expect(ending).toEqual([null, 'SIGTERM'])
  rmSync(target, { recursive: true, force: true })
})

test('a staging folder is removed when its command fails, with its error', async () => {
  const draft = made()
  await expect(withStagingFolder(draft, () => Promise.reject(new Error('no room')))).rejects.toThrow('no room')
  expect(existsSync(draft)).toBe(false)
  expect(process.listenerCount('SIGHUP')).toBe(0)
})

test('a folder that was moved to its target survives a power failure', async () => {
  const draft = made()
  const target = `${made()}-target`
  mkdirSync(join(draft, 'store'))
  await moveIntoPlace(target, draft)
  expect(existsSync(join(target, 'data'))).toBe(true)
  expect(flushed).toEqual([join(target, 'store')])
})
