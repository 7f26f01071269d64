import { join } from 'node:path'
import type { ReplicaId } from '@verdict/raft'
import { expect, test } from 'vitest'
import { audit, flawless } from '../raft/audit.ts'
import { Group } from '../raft/group.ts'
import { Load } from '../raft/load.ts'
import { SmallDisk } from '../raft/small-disk.ts'

const smallDiskBytes = 2 * 1024 * 1024
const lanes = 32
const someProposals = 300
const doomed = 'n1' as ReplicaId

test.for(['raft', 'paxos'] as const)(
  'on %s a leader whose disk is full stops before it acknowledges anything that its disk does not hold, and the others go on',
  async (consensus, context) => {
    const disk = SmallDisk.mount(smallDiskBytes)
    if (typeof disk === 'string') return context.skip(disk)
    using mounted = disk
    await using group = await Group.start({
      machine: 'ledger',
      consensus,
      storeFolders: { [doomed]: join(mounted.folder, 'store') },
    })
    const load = new Load(group.bus, 'load')
    if ((await group.leader()).id !== doomed) await group.change('transfer', doomed)
    load.start(lanes)
    await group.replica(doomed).service.exited
    await load.progress(someProposals)
    await load.stop()
    const words = group.replica(doomed).exitReport()
    expect(words).toMatchObject({ name: 'StoreError', code: 'failed' })
    const expected = /the disk is full; \d MiB are free\. The write was not acknowledged\. Free disk space/
    expect(words?.message).toMatch(expected)
    expect(await audit(group, load)).toEqual(flawless)
    const { followers } = await group.leader()
    expect(followers).toContainEqual(expect.objectContaining({ replica: doomed, stopped: 'failed' }))
  },
)
