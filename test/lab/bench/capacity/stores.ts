import { copyFileSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Manifest, parseManifest } from '@verdict/coordinator'
import { type Command, decisions, encodeCommand, epochOf, formatOf, maxSettledIds } from '@verdict/coordinator/internal'
import { type Decision, digestOf, makeId, makeToken, type TransactionId } from '@verdict/protocol'
import type { LogIndex, StateSpace } from '@verdict/raft'
import { syncLmdbFile, systemRandom } from '@verdict/runtime'
import { open } from 'lmdb'
import type { Member } from '../../../../infra/servers/member.ts'
import { type Database, dataFile } from '../../../../packages/raft/src/store/lmdb/database.ts'
import {
  endOf,
  isLogKey,
  nameOf,
  recordKeys,
  spaceKey,
  spacePrefix,
} from '../../../../packages/raft/src/store/lmdb/key.ts'
import { owner } from './caller.ts'
import { participantNames } from './participant.ts'

/** The records that were written in advance. */
export interface Filling {
  readonly records: number
  /** The pages that they occupy in one store. */
  readonly bytes: number
  /** One id of each epoch, the oldest first. */
  readonly samples: readonly TransactionId[]
}

/**
 * Fills the stores of a group that has never run with settled commits for its whole retention, so that one epoch of
 * them expires with each new epoch. It applies commands in the group's format to one store, without a log, and copies
 * that store.
 */
export async function fillStores([first, ...others]: readonly Member[], perEpoch: number): Promise<Filling> {
  if (first === undefined) throw new Error('The group has no member.')
  const manifest = parseManifest(readFileSync(join(first.data, 'manifest.json'), 'utf8'))
  const filling = await withDatabase(first, (database) => {
    const samples = applyCommits(database, manifest, perEpoch)
    return { samples, records: samples.length * perEpoch, bytes: usedBytes(database) }
  })
  for (const member of others) {
    const identity = await withDatabase(member, (database) => database.get(recordKeys.identity))
    if (identity === undefined) throw new Error(`${member.store} has no store.`)
    copyFileSync(join(first.store, dataFile), join(member.store, dataFile))
    await withDatabase(member, (database) => database.putSync(recordKeys.identity, identity))
  }
  return filling
}

/** The bytes of the pages that the state of a stopped member occupies. It deletes the log to find that out. */
export function stateBytes(member: Member): Promise<number> {
  return withDatabase(member, (database) => {
    database.transactionSync(() => {
      for (const key of [...database.getKeys().filter(isLogKey)]) database.removeSync(key)
    })
    return usedBytes(database)
  })
}

/** Ids arrive in random order within each epoch, as in a running group, so that the pages become equally full. */
function applyCommits(database: Database, manifest: Manifest, perEpoch: number): readonly TransactionId[] {
  const { name: group, incarnation, keptEpochs, format = 1 } = manifest
  const space = spaceOf(database)
  const samples: TransactionId[] = []
  let index = 0
  const apply = (command: Command): string =>
    decisions.apply(space, ++index as LogIndex, encodeCommand(command, formatOf(space))).kind
  apply({ kind: 'upgrade', to: format })
  for (let epoch = epochOf(space); epoch < keptEpochs; epoch = epochOf(space)) {
    const parts = { group, incarnation, epoch, owner, mark: 'once' } as const
    const ids = Array.from({ length: perEpoch }, () => makeId(parts, systemRandom.bytes(12)))
    samples.push(...ids.slice(0, 1))
    database.transactionSync(() => {
      while (ids.length > 0) {
        const batch = ids.splice(0, maxSettledIds)
        for (const id of batch)
          if (apply({ kind: 'decide', decision: commitOf(id) }) !== 'recorded')
            throw new Error(`The state machine has not recorded ${id}.`)
        apply({ kind: 'settled', ids: batch })
      }
      apply({ kind: 'advance', keptEpochs })
    })
  }
  return samples
}

function commitOf(id: TransactionId): Decision {
  const random = (): Uint8Array => systemRandom.bytes(12)
  return {
    id,
    outcome: 'committed',
    digest: digestOf(id, []),
    branches: participantNames.map((participant) => {
      return { participant, vote: 'prepared', instance: makeToken(random()), token: makeToken(random()) }
    }),
    actor: { kind: 'owner' },
    decidedAtMs: Date.now(),
  }
}

function spaceOf(database: Database): StateSpace {
  const generation = spacePrefix(0)
  const keyOf = (key: string): Buffer => spaceKey(generation, key)
  return {
    get: (key) => database.get(keyOf(key)),
    put: (key, value) => database.putSync(keyOf(key), value as Buffer),
    delete: (key) => void database.removeSync(keyOf(key)),
    list: (prefix, limit, after) => {
      const start = keyOf(after === undefined || after < prefix ? prefix : `${after}\0`)
      const range = database.getRange({ start, end: endOf(keyOf(prefix)), limit })
      return Array.from(range, ({ key, value }) => [nameOf(generation, key), value] as const)
    },
  }
}

function usedBytes(database: Database): number {
  const stats = database.getStats() as Readonly<Record<string, number>>
  const { pageSize = 0, treeBranchPageCount = 0, treeLeafPageCount = 0, overflowPages = 0 } = stats
  return pageSize * (treeBranchPageCount + treeLeafPageCount + overflowPages)
}

/** Flushes only once, at the end, so that the disk is idle again before anything is measured. */
async function withDatabase<T>({ store }: Member, use: (database: Database) => T): Promise<T> {
  const options = { noSubdir: false, noSync: true, overlappingSync: false }
  const database = open<Buffer, Buffer>({ path: store, encoding: 'binary', keyEncoding: 'binary', ...options })
  try {
    return use(database)
  } finally {
    await database.close()
    await syncLmdbFile(store)
  }
}
