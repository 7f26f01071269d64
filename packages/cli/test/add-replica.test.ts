import {
  chownSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { GroupClient } from '@verdict/admin'
import { parseManifest } from '@verdict/coordinator'
import { namespace, ownerName, type Reconfigured, subjects } from '@verdict/protocol'
import { identifyLmdbStore, type ReplicaId } from '@verdict/raft'
import { systemClock, systemRandom } from '@verdict/runtime'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { hasName, nameOf, newReplicaId } from '../../server/src/replica/replica-id.ts'
import { addReplica } from '../src/commands/add-replica.ts'
import { usersOf } from '../src/commands/permissions.ts'
import { group, manifest } from './fake-group.ts'

let folder: string
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'verdict-add-'))
})
afterEach(() => rmSync(folder, { recursive: true }))

/** A leader that accepts each command, or runs the test's code meanwhile. */
function leader(meanwhile: () => Partial<Reconfigured> | undefined = () => ({})): GroupClient {
  const { replicas, keptEpochs, format } = manifest
  const message = { type: 'reconfigured', voters: replicas, learners: [], manifest: { replicas, keptEpochs, format } }
  const sendOrder = () => {
    const overrides = meanwhile()
    return Promise.resolve(
      overrides && { by: { kind: 'replica', group, replica: 'n1' }, message: { ...message, ...overrides } },
    )
  }
  const owner = ownerName('cli')
  return {
    owner,
    subjects: subjects(namespace()),
    world: { clock: systemClock },
    timeoutMs: 1,
    sendOrder,
  } as unknown as GroupClient
}

function add(name: string, client = leader()) {
  return addReplica(client, group, { name, folder }, systemRandom)
}

test('addReplica creates the store next to the manifest, and writes the manifest last', async () => {
  const added = await add(
    'n2',
    leader(() => {
      expect(existsSync(join(folder, 'n2', 'data.mdb'))).toBe(false)
      return {}
    }),
  )
  expect(added).toMatchObject({ group, dataFolder: join(folder, 'n2'), manifest: join(folder, 'manifest.json') })
  expect(await identifyLmdbStore(added.dataFolder)).toEqual({ group, replica: added.replica, members: [] })
  expect(parseManifest(readFileSync(added.manifest, 'utf8'))).toEqual(manifest)
  expect(readdirSync(folder).toSorted()).toEqual(['manifest.json', 'n2'])
  expect(readdirSync(added.dataFolder).filter((name) => name.startsWith('draft'))).toEqual([])
})

test('the data folder may be a link to another disk, a new disk, or left over from a killed attempt', async () => {
  mkdirSync(join(folder, 'disk', 'lost+found'), { recursive: true })
  mkdirSync(join(folder, 'disk', 'draft-x'))
  symlinkSync(join(folder, 'disk'), join(folder, 'n2'))
  const { dataFolder, replica } = await add('n2')
  expect(existsSync(join(folder, 'disk', 'data.mdb'))).toBe(true)
  expect(await identifyLmdbStore(dataFolder)).toMatchObject({ replica })
})

test.skipIf(process.getuid?.() !== 0)('files that root makes belong to the owner of the folder', async () => {
  chownSync(folder, 1234, 1234)
  const { dataFolder, manifest: file } = await add('n2')
  for (const path of [dataFolder, join(dataFolder, 'data.mdb'), file]) expect(statSync(path).uid).toBe(1234)
})

test('addReplica sends no request if it cannot create the store', async () => {
  writeFileSync(join(folder, 'n2'), '')
  const client = leader(() => expect.fail('the group received a request'))
  await expect(add('n2', client)).rejects.toThrow(/^Cannot create a store in .*n2: .*Nothing was changed\./)
})

test('the store is removed if the group does not add the replica', async () => {
  const refused = { code: 'tooMany', message: 'The group has as many as it may have.', retryable: false }
  await expect(
    add(
      'n2',
      leader(() => ({ refused })),
    ),
  ).rejects.toThrow(refused.message)
  await expect(
    add(
      'n2',
      leader(() => undefined),
    ),
  ).rejects.toThrow(/may have added n2-.*, but no store was created for it/)
  expect(readdirSync(join(folder, 'n2'))).toEqual([])
})

test('the store is removed if its manifest cannot be written', async () => {
  const client = leader(() => {
    mkdirSync(join(folder, 'manifest.json.draft'))
    return {}
  })
  await expect(add('n2', client)).rejects.toThrow(/has joined, but its store could not be moved into place/)
  expect(readdirSync(join(folder, 'n2'))).toEqual([])
})

test('a replica id contains as much of the name as fits, and ordinary names are not mistaken for ids', () => {
  const long = 'verdict-payments-production-2'
  const id = newReplicaId(long, systemRandom)
  expect(id.length).toBeLessThanOrEqual(32)
  expect([hasName(id, long), hasName(id, 'verdict-payments-production-1')]).toEqual([true, false])
  const begun = { ...manifest, replicas: [long as ReplicaId] }
  expect(usersOf(begun, { replicas: [id], namespace: 'verdict' }).users).toMatchObject([{ user: `main-${long}` }])
  expect(nameOf(newReplicaId('n2', systemRandom))).toBe('n2')
  for (const name of ['n2', 'dc-2server', 'eu-3berlin', long]) expect(nameOf(name)).toBe(name)
})
