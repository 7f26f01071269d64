// What supervisors and load balancers do to a server.
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { Cluster } from '../../../infra/servers/cluster.ts'
import type { Member } from '../../../infra/servers/member.ts'
import { whyNoNatsServer } from '../../../infra/servers/nats.ts'
import { until } from '../../../infra/servers/until.ts'

const patienceMs = 60_000

/** The parent of each process of this machine. */
function readParents(): ReadonlyMap<number, number> {
  const lines = execFileSync('ps', ['-e', '-o', 'pid=', '-o', 'ppid='], { encoding: 'utf8' }).trim().split('\n')
  return new Map(lines.map((line) => line.trim().split(/\s+/).map(Number) as [number, number]))
}

function describeProcess(pid: number | undefined, field: 'args' | 'pgid'): string {
  return execFileSync('ps', ['-ww', '-o', `${field}=`, '-p', String(pid)], { encoding: 'utf8' }).trim()
}

function signal(pids: readonly number[], name: NodeJS.Signals): void {
  for (const pid of pids) {
    try {
      process.kill(pid, name)
    } catch (error) {
      expect(error).toMatchObject({ code: 'ESRCH' }) // it has already ended with an earlier one
    }
  }
}

/** A process and its descendants, in the order in which PM2 signals them. */
function treeOf(pid: number, parents = readParents()): readonly number[] {
  const children = [...parents].filter(([, parent]) => parent === pid)
  return [...children.flatMap(([child]) => treeOf(child, parents)), pid]
}

/** All processes of a server, which is what its cgroup contains. */
function processesOf({ pid = Number.NaN, natsPid = Number.NaN }: Member): readonly number[] {
  const parents = readParents()
  const guard = parents.get(natsPid) ?? Number.NaN
  expect(describeProcess(guard, 'args')).toContain('$FOLDER')
  return [pid, ...treeOf(guard, parents).toReversed()]
}

/** Connects and hangs up, as the TCP check of a load balancer does. Returns the address from which it came. */
async function probe(port: number, how: 'end' | 'resetAndDestroy'): Promise<string> {
  const socket = connect(port, '127.0.0.1').resume()
  await once(socket, 'connect')
  const address = `127.0.0.1:${socket.localPort}`
  socket[how]()
  await once(socket, 'close')
  return address
}

describe.skipIf(whyNoNatsServer() !== undefined)('a server under a supervisor', () => {
  let cluster: Cluster
  let server: Member
  let temporary: string

  beforeAll(async () => {
    cluster = await Cluster.create(['a'])
    server = cluster.member('a')
    temporary = join(cluster.folder, 'temporary')
    mkdirSync(temporary)
  })
  afterAll(() => cluster[Symbol.asyncDispose]())

  const start = (): Promise<void> =>
    cluster.start({ args: ['--log-level', 'debug'], environment: { TMPDIR: temporary } })
  const folders = (): string[] => readdirSync(temporary).filter((name) => name.startsWith('verdict-nats-'))

  async function expectCleanStop(): Promise<void> {
    expect(await server.exited()).toBe(0)
    await server.says(/^stopped$/)
    expect([server.complaints, folders()]).toEqual([[], []])
  }

  test('logs no warning for TCP probes of its ports', async () => {
    await start()
    for (const how of ['end', 'resetAndDestroy'] as const) {
      await probe(server.port + 2, how)
      for (const port of [server.port, server.port + 1]) {
        const address = await probe(port, how)
        // NATS may not notice a connection that was reset at once.
        if (how === 'end') await server.says(new RegExp(`${address} .*handshake error`))
      }
    }
    await server.stop()
    await expectCleanStop()
  })

  test('keeps its NATS until it has stopped, if its process tree or group gets the signal', async () => {
    await start()
    const tree = treeOf(server.pid ?? Number.NaN)
    expect(tree).not.toContain(server.natsPid)
    // Ctrl-C signals the process group.
    expect(describeProcess(server.natsPid, 'pgid')).not.toBe(describeProcess(server.pid, 'pgid'))
    signal(tree, 'SIGINT')
    await expectCleanStop()
  })

  test('stops cleanly if all its processes get the signal', async () => {
    await start()
    signal(processesOf(server), 'SIGTERM')
    await expectCleanStop()
  })

  test('removes the key that is left after all its processes were killed, and keeps that of another server', async () => {
    await start()
    const [abandoned] = folders()
    const [own = Number.NaN, ...others] = processesOf(server)
    signal([...others, own], 'SIGKILL')
    await server.exited()
    expect(folders()).toEqual([abandoned])
    mkdirSync(join(temporary, 'verdict-nats-other'))
    writeFileSync(join(temporary, 'verdict-nats-other', 'nats.conf'), '{"cluster":{"advertise":"127.0.0.1:1"}}')

    await start()

    expect(folders()).toHaveLength(2)
    expect(folders()).not.toContain(abandoned)
    await server.kill()
    await until(() => folders().length === 1, patienceMs)
    expect(folders()).toEqual(['verdict-nats-other'])
  })
})
