import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { networkInterfaces, tmpdir } from 'node:os'
import { join } from 'node:path'
import type { GroupStatus, MadeGroup } from '@verdict/cli'
import { parseManifest } from '@verdict/coordinator'
import { type Epoch, makeId, ownerName } from '@verdict/protocol'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { type NatsServer, startNats } from '../../../../infra/servers/nats.ts'
import { freePort } from '../../../../infra/servers/port.ts'
import { logMessage, Process, startOptions } from '../../../../infra/servers/process.ts'
import { replicaProcess } from '../../../../infra/servers/verdict.ts'
import { inquireAboutNewerBranch } from './newer-branch.ts'
import { healthOf, runReplica, verdict } from './replica.ts'

const names = ['n1', 'n2', 'n3'] as const
const namespace = `test-${randomBytes(6).toString('hex')}` // the NATS server may serve others, too
const patience = { interval: 100 }

let folder: string

function environmentOf(replica: string): Record<string, string> {
  return {
    VERDICT_REPLICA: replica,
    VERDICT_GROUP_FILE: join(folder, 'group', 'manifest.json'),
    VERDICT_DATA_FOLDER: join(folder, 'group', replica),
    VERDICT_NAMESPACE: namespace,
  }
}

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'verdict-coordinator-'))
  const group = join(folder, 'group')
  const { code, err } = await verdict(
    'group',
    'init',
    '--name',
    'main',
    '--replicas',
    names.join(','),
    '--folder',
    group,
  )
  expect({ code, err }).toEqual({ code: 0, err: '' })
})

afterAll(() => rmSync(folder, { recursive: true, force: true }))

test('the command that `group init` prints for a replica starts it', async () => {
  const made = await verdict(
    'group',
    'init',
    '--name',
    'b',
    '--replicas',
    'n1',
    '--folder',
    join(folder, 'a b'),
    '--json',
  )
  const [replica] = (JSON.parse(made.out) as MadeGroup).replicas
  await using silent = createServer().listen(0, '127.0.0.1') // stands for NATS
  await once(silent, 'listening')
  const servers = `127.0.0.1:${(silent.address() as AddressInfo).port}`
  const program = [process.execPath, ...startOptions, 'packages/cli/src/main.ts'].map((word) => `"${word}"`).join(' ')
  const command = `exec ${replica?.start.replace('npx verdict', program)} --http-port 0 --servers ${servers}`
  await using started = new Process({ command: ['sh', '-c', command], ready: /connecting to NATS/, showsErrors: true })
  await started.start()
})

const oneLine = /^[^\n]+\n$/

describe('a replica does not start', () => {
  test('on an empty data folder: only an explicit init makes a store', async () => {
    const empty = join(folder, 'empty')
    mkdirSync(empty)
    const { code, err } = await runReplica({ ...environmentOf('n1'), VERDICT_DATA_FOLDER: empty })
    expect({ code, err }).toEqual({ code: 1, err: expect.stringMatching(oneLine) })
    expect(err).toContain(empty)
    expect(readdirSync(empty)).toEqual([])
  })

  test('on the store of another replica', async () => {
    const { code, err } = await runReplica({ ...environmentOf('n1'), VERDICT_DATA_FOLDER: join(folder, 'group', 'n2') })
    expect({ code, err }).toEqual({ code: 1, err: expect.stringMatching(oneLine) })
    expect(err).toMatch(/n2/)
  })

  test('on the store of another group, of the same name', async () => {
    const other = join(folder, 'other')
    await verdict('group', 'init', '--name', 'main', '--replicas', names.join(','), '--folder', other)
    const { code, err } = await runReplica({ ...environmentOf('n1'), VERDICT_DATA_FOLDER: join(other, 'n1') })
    expect({ code, err }).toEqual({ code: 1, err: expect.stringMatching(oneLine) })
  })

  test('as one that its group does not have', async () => {
    const { code, err } = await runReplica(environmentOf('n4'))
    expect({ code, err }).toEqual({ code: 2, err: expect.stringMatching(oneLine) })
    expect(err).toContain('VERDICT_REPLICA to one of n1, n2, n3')
  })

  test('under a configuration that cannot be used', async () => {
    const { code, err } = await runReplica({ ...environmentOf('n1'), VERDICT_HTTP_PORT: 'http' })
    expect(code).toBe(2)
    expect(err).toContain('VERDICT_HTTP_PORT')
  })
})

test('a lone replica exits if a participant holds a newer branch than its store, and does not start again', async () => {
  const home = join(folder, 'lone')
  const made = await verdict('group', 'init', '--name', 'lone', '--replicas', 'n1', '--folder', home, '--json')
  await using nats = await startNats()
  const environment = {
    ...environmentOf('n1'),
    VERDICT_GROUP_FILE: join(home, 'manifest.json'),
    VERDICT_DATA_FOLDER: join(home, 'n1'),
    VERDICT_NATS_URL: nats.url,
    VERDICT_HTTP_PORT: '0',
  }
  const replica = replicaProcess(environment)
  try {
    await replica.spawn().line(logMessage('leading'))
    await vi.waitFor(async () => {
      await inquireAboutNewerBranch(nats.url, (JSON.parse(made.out) as MadeGroup).group, namespace)
      expect(replica.exitStatus).toBe(1)
    }, patience)
    expect(replica.records).toContainEqual(expect.objectContaining({ msg: expect.stringContaining('old copy') }))
  } finally {
    await replica.kill()
  }
  expect(await runReplica(environment)).toMatchObject({
    code: 1,
    err: expect.stringContaining('verdict group restore'),
  })
})

test('a replica that still waits for NATS stops on a signal', async () => {
  const replica = replicaProcess({ ...environmentOf('n1'), VERDICT_NATS_URL: 'nats://127.0.0.1:1' })
  try {
    await replica.spawn().line(logMessage('connecting to NATS'))
    expect(await replica.stop()).toBe(0)
  } finally {
    await replica.kill()
  }
})

test('a replica whose log has no reader any more stops on a signal', async () => {
  const replica = replicaProcess({ ...environmentOf('n1'), VERDICT_NATS_URL: 'nats://127.0.0.1:1' })
  try {
    await replica.spawn().line(logMessage('connecting to NATS'))
    replica.closeOutput()
    expect(await replica.stop()).toBe(0)
  } finally {
    await replica.kill()
  }
})

test('a replica can listen on all addresses, as in its container image', async () => {
  const port = await freePort()
  const everywhere = { VERDICT_HTTP_HOST: '::', VERDICT_HTTP_PORT: String(port) }
  const replica = replicaProcess({ ...environmentOf('n1'), ...everywhere, VERDICT_NATS_URL: 'nats://127.0.0.1:1' })
  try {
    await replica.spawn().line(logMessage('connecting to NATS'))
    const hasIpv6 = networkInterfaces()['lo']?.some(({ family }) => family === 'IPv6')
    for (const host of ['127.0.0.1', ...(hasIpv6 ? ['[::1]'] : [])])
      expect((await fetch(`http://${host}:${port}/livez`)).status).toBe(200)
  } finally {
    await replica.kill()
  }
})

describe('telemetry of a replica', () => {
  let nats: NatsServer

  beforeAll(async () => {
    nats = await startNats()
  })

  afterAll(() => nats.stop())

  /** Runs a replica with these variables during a callback, and then stops it gracefully. */
  async function serving(
    telemetry: Readonly<Record<string, string>>,
    observe: (replica: Process) => Promise<void>,
  ): Promise<void> {
    const replica = replicaProcess({ ...environmentOf('n1'), ...telemetry, VERDICT_NATS_URL: nats.url })
    try {
      await replica.start()
      await observe(replica)
      expect(await replica.stop()).toBe(0)
    } finally {
      await replica.kill()
    }
  }

  test.each([
    ['OTEL_TRACES_EXPORTER', 'zipkin'],
    ['OTEL_EXPORTER_OTLP_PROTOCOL', 'http/xml'],
    ['OTEL_EXPORTER_OTLP_ENDPOINT', 'collector'],
    ['OTEL_TRACES_SAMPLER', 'sometimes'],
    ['OTEL_TRACES_SAMPLER_ARG', '2'],
    ['OTEL_PROPAGATORS', 'jaeger'],
    ['OTEL_RESOURCE_ATTRIBUTES', 'team'],
    ['OTEL_BSP_EXPORT_TIMEOUT', 'soon'],
    ['OTEL_ATTRIBUTE_COUNT_LIMIT', 'many'],
  ])('%s=%s is reported by name, and the replica serves without telemetry', async (variable, found) => {
    await serving({ OTEL_EXPORTER_OTLP_ENDPOINT: 'http://127.0.0.1:1', [variable]: found }, async (replica) => {
      const warnings = replica.records.filter(({ level }) => Number(level) > 30)
      expect(warnings).toEqual([expect.objectContaining({ variable, found, expected: expect.any(String) })])
      expect(await healthOf(replica, '/livez')).toEqual({ code: 200, body: 'ok\n' })
    })
  })

  test('does not disturb the replica if the collector is down', async () => {
    await serving({ OTEL_EXPORTER_OTLP_ENDPOINT: 'http://127.0.0.1:1' }, async (replica) => {
      expect(await healthOf(replica, '/livez')).toEqual({ code: 200, body: 'ok\n' })
    })
  })

  test('can be scraped by Prometheus', async () => {
    const port = await freePort()
    const telemetry = { OTEL_METRICS_EXPORTER: 'prometheus', OTEL_EXPORTER_PROMETHEUS_PORT: String(port) }
    await serving(telemetry, async () => {
      await vi.waitFor(async () => {
        const page = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text()
        expect(page).toMatch(/^verdict_raft_leading\{/m)
        expect(page).toMatch(/^nodejs_eventloop_delay_p99\{/m)
        expect(page).toMatch(/^target_info\{.*service_name="coordinator"/m)
      }, patience)
    })
  })
})

describe('three replicas as processes', () => {
  let nats: NatsServer
  let replicas: ReadonlyMap<string, Process>
  let connectionArgs: readonly string[]

  async function status(): Promise<GroupStatus> {
    const manifest = join(folder, 'group', 'manifest.json')
    const { out } = await verdict('status', '--json', '--timeout', '1', '--manifest', manifest, ...connectionArgs)
    return JSON.parse(out) as GroupStatus
  }

  /** The status once there is a leader that every replica which answers follows. */
  function stableStatus(): Promise<GroupStatus & { readonly leader: string }> {
    return vi.waitFor(async () => {
      const { leader, ...rest } = await status()
      if (leader === null) throw new Error('no replica leads')
      for (const replica of rest.replicas) if (replica.answered) expect(replica.leader).toBe(leader)
      return { leader, ...rest }
    }, patience)
  }

  function replica(name: string): Process {
    const found = replicas.get(name)
    if (found === undefined) throw new Error(`there is no replica ${name}`)
    return found
  }

  beforeAll(async () => {
    nats = await startNats()
    connectionArgs = ['--servers', nats.url, '--namespace', namespace]
    replicas = new Map(
      names.map((name) => [name, replicaProcess({ ...environmentOf(name), VERDICT_NATS_URL: nats.url })]),
    )
    await Promise.all([...replicas.values()].map((each) => each.start()))
  })

  afterAll(async () => {
    await Promise.all([...replicas.values()].map((each) => each.kill()))
    await nats.stop()
  })

  test('elect one leader, and all are ready', async () => {
    const { replicas: found } = await stableStatus()
    expect(found.map(({ replica, answered }) => ({ replica, answered }))).toEqual(
      names.map((replica) => ({ replica, answered: true })),
    )
    expect(found.filter((each) => each.answered && each.role === 'leader')).toHaveLength(1)
    for (const name of names) {
      expect(await healthOf(replica(name), '/livez')).toEqual({ code: 200, body: 'ok\n' })
      expect(await healthOf(replica(name), '/readyz')).toEqual({ code: 200, body: 'ok\n' })
    }
  })

  test('are found by the name of their group alone', async () => {
    const { code, out } = await verdict('status', ...connectionArgs)
    expect(code).toBe(0)
    expect(out).toMatch(/^group main_[a-z2-7]{13}, led by n[123]$/m)
  })

  test('refuse a second process on their stores, and keep running', async () => {
    const before = await stableStatus()
    const { code, err } = await runReplica({
      ...environmentOf(before.leader),
      VERDICT_NATS_URL: nats.url,
      VERDICT_HTTP_PORT: '0',
    })
    expect({ code, err }).toEqual({ code: 1, err: expect.stringMatching(oneLine) })
    expect(err).toContain(
      `${join(folder, 'group', before.leader)} is in use by process ${replica(before.leader).pid} on`,
    )
    expect((await stableStatus()).leader).toBe(before.leader)
    expect(await healthOf(replica(before.leader), '/readyz')).toEqual({ code: 200, body: 'ok\n' })
  })

  test('report that an unknown transaction has no record', async () => {
    const manifest = parseManifest(readFileSync(join(folder, 'group', 'manifest.json'), 'utf8'))
    const { name: group, incarnation } = manifest
    const id = makeId(
      { group, incarnation, epoch: 1 as Epoch, owner: ownerName('checkout'), mark: 'kept' },
      randomBytes(12),
    )
    const { code, out } = await verdict('txn', 'show', id, '--json', ...connectionArgs)
    expect({ code, shown: JSON.parse(out) }).toEqual({ code: 3, shown: { id, recorded: false, found: 'none' } })
    const list = await verdict('txn', 'list', '--in-doubt', '--json', ...connectionArgs)
    expect({ code: list.code, shown: JSON.parse(list.out) }).toMatchObject({
      code: 0,
      shown: { unsettled: 0, transactions: [] },
    })
  })

  test('elect another leader if the leader is stopped, and accept it as a member when it returns', async () => {
    const before = await stableStatus()
    expect(await replica(before.leader).stop()).toBe(0)

    const after = await stableStatus()
    expect(after.leader).not.toBe(before.leader)
    expect(after.replicas.find(({ replica }) => replica === before.leader)).toEqual({
      replica: before.leader,
      standing: 'voter',
      answered: false,
    })

    await replica(before.leader).start()
    const again = await stableStatus()
    expect(again.replicas.every(({ answered }) => answered)).toBe(true)
  })
})
