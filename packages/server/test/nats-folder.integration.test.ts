import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import {
  existsSync,
  globSync,
  mkdirSync,
  mkdtempDisposableSync,
  readdirSync,
  rmSync,
  watch,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { describe, expect, onTestFinished, test } from 'vitest'
import { whyNoNatsServer } from '../../../infra/servers/nats.ts'
import { freePorts } from '../../../infra/servers/port.ts'
import { pathWithNats } from '../../../infra/servers/verdict.ts'

/** Gives a program its own network and process ids, as a container does. */
const container = ['--map-root-user', '--net', '--pid', '--fork', '--kill-child']
const hasContainers = spawnSync('unshare', [...container, 'true']).status === 0

interface Owner {
  readonly folder: string
  readonly natsPid: number
  /** Kills the process that owns the folder, or its whole container. */
  kill(): Promise<void>
}

function createTemporary(): string {
  const folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-owners-'))
  onTestFinished(() => folder.remove())
  return folder.path
}

const foldersIn = (temporary: string): string[] =>
  readdirSync(temporary).flatMap((name) => (name.startsWith('verdict-nats-') ? [join(temporary, name)] : []))

const hasKey = ({ folder }: Owner): boolean => existsSync(join(folder, 'key.pem'))

/** Kills the shell that would clean up after the owner. NATS lives on until the test ends. */
function killGuard({ natsPid }: Owner): void {
  const guard = execFileSync('ps', ['-o', 'ppid=', '-p', `${natsPid}`], { encoding: 'utf8' })
  expect(Number(guard)).toBeGreaterThan(1)
  onTestFinished(() => void process.kill(natsPid, 'SIGKILL'))
  process.kill(Number(guard), 'SIGKILL')
}

async function start(
  temporary: string,
  options: { readonly port?: number; readonly isContainer?: boolean; readonly revoked?: string } = {},
): Promise<Owner> {
  const { port = await freePorts(), isContainer = false, revoked } = options
  const before = foldersIn(temporary)
  const args = [join(import.meta.dirname, 'nats-owner.ts'), `${port}`, ...(revoked === undefined ? [] : [revoked])]
  const child = spawn(
    isContainer ? 'unshare' : process.execPath,
    isContainer ? [...container, process.execPath, ...args] : args,
    { env: { ...process.env, PATH: pathWithNats(), TMPDIR: temporary }, stdio: ['pipe', 'pipe', 'inherit'] },
  )
  const closed = once(child, 'close')
  onTestFinished(async () => {
    child.stdin.destroy()
    await closed
  })
  const { value: natsPid } = await createInterface({ input: child.stdout })[Symbol.asyncIterator]().next()
  const [folder = ''] = foldersIn(temporary).filter((found) => !before.includes(found))
  const owner = {
    folder,
    natsPid: Number(natsPid),
    async kill() {
      child.kill('SIGKILL')
      await closed
    },
  }
  expect([owner.natsPid > 0, hasKey(owner)]).toEqual([true, true])
  return owner
}

describe.skipIf(whyNoNatsServer() !== undefined)('a starting server', () => {
  test.runIf(hasContainers)('keeps the folder of a container with the same address until it is killed', async () => {
    const temporary = createTemporary()
    const options = { port: 4222, isContainer: true }
    const first = await start(temporary, options)
    const second = await start(temporary, options)
    expect(hasKey(first)).toBe(true)

    await first.kill()
    // The kernel may release the lock a moment after it has closed the pipes. It may also end the container's own
    // cleanup between the last file and the folder, so an empty folder can remain.
    await expect.poll(() => start(temporary, options).then(() => globSync('*', { cwd: first.folder }))).toEqual([])
    expect(hasKey(second)).toBe(true)
  })

  test('removes the key of a killed server with another address, even if its NATS lives on', async () => {
    const temporary = createTemporary()
    const killed = await start(temporary)
    killGuard(killed)
    await killed.kill()
    expect(hasKey(killed)).toBe(true)

    const next = await start(temporary)

    expect(foldersIn(temporary)).toEqual([next.folder])
  })

  // Only Linux reports the changes of a folder in their order.
  test.runIf(process.platform === 'linux').for(['its own cleanup', 'the next server'])(
    'can finish a removal by %s that was interrupted, because the lock file goes last',
    async (remover) => {
      const temporary = createTemporary()
      const killed = await start(temporary)
      // With these files, a file system that lists by a hash is unlikely to put the lock last by chance.
      for (let index = 0; index < 200; index++) writeFileSync(join(killed.folder, `${index}.pem`), '')
      const files = new Set(readdirSync(killed.folder))
      const removed = new Set<string>()
      const watcher = watch(killed.folder, (event, name) => {
        if (event === 'rename' && name !== null && files.has(name)) removed.add(name)
      })
      onTestFinished(() => watcher.close())

      if (remover === 'the next server') killGuard(killed)
      await killed.kill()
      if (remover === 'the next server') await start(temporary)

      await expect.poll(() => removed.size).toBe(files.size)
      expect([...removed].at(-1)).toBe('server.lock')
      await expect.poll(() => existsSync(killed.folder)).toBe(false)
    },
  )

  test('keeps a folder that has no lock that could show its end', async () => {
    const [temporary, port] = [createTemporary(), await freePorts()]
    const old = join(temporary, 'verdict-nats-old')
    mkdirSync(old)
    writeFileSync(join(old, 'nats.conf'), JSON.stringify({ cluster: { advertise: `127.0.0.1:${port + 1}` } }))

    await start(temporary, { port })

    expect(readdirSync(old)).toEqual(['nats.conf'])
  })

  test('keeps a folder that its server has created again after a cleanup, and finds it locked', async () => {
    const temporary = createTemporary()
    const revoked = join(temporary, 'revoked')
    writeFileSync(revoked, '')
    const running = await start(temporary, { revoked })
    rmSync(running.folder, { recursive: true })
    writeFileSync(revoked, 'orders 2026-01-31T12:00:00Z\n')
    await expect.poll(() => hasKey(running)).toBe(true)

    await start(temporary)

    expect([hasKey(running), existsSync(join(running.folder, 'server.lock'))]).toEqual([true, true])
  })
})
