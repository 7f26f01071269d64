import { open } from 'lmdb'
import type { Member } from '../../../../infra/servers/member.ts'
import type { Database } from '../../../../packages/raft/src/store/lmdb/database.ts'
import { isLogKey } from '../../../../packages/raft/src/store/lmdb/key.ts'

/** The bytes of the pages that the state of a stopped member occupies. It deletes the log to find that out. */
export function stateBytes(member: Member): Promise<number> {
  return withDatabase(member, (database) => {
    database.transactionSync(() => {
      for (const key of [...database.getKeys().filter(isLogKey)]) database.removeSync(key)
    })
    const stats = database.getStats() as Readonly<Record<string, number>>
    const { pageSize = 0, treeBranchPageCount = 0, treeLeafPageCount = 0, overflowPages = 0 } = stats
    return pageSize * (treeBranchPageCount + treeLeafPageCount + overflowPages)
  })
}

async function withDatabase<T>({ store }: Member, use: (database: Database) => T): Promise<T> {
  const options = { noSubdir: false, noSync: true, overlappingSync: false }
  const database = open<Buffer, Buffer>({ path: store, encoding: 'binary', keyEncoding: 'binary', ...options })
  try {
    return use(database)
  } finally {
    await database.close()
  }
}
