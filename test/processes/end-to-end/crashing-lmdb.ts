import {
  type Key,
  open as openStore,
  type RootDatabase,
  type RootDatabaseOptions,
  type RootDatabaseOptionsWithPath,
} from 'lmdb'
import { reach, type Step } from './crash-point.ts'
import { isInRedoLog } from './crashing-redo-log.ts'
import { hasDecision } from './log-block.ts'

type Store = RootDatabase<Buffer, Key>

/** Opens a store as lmdb does; its commits can be made to crash before or after their flush. */
export function open(target: string | RootDatabaseOptionsWithPath, options: RootDatabaseOptions = {}): Store {
  const store = openStore<Buffer, Key>(typeof target === 'string' ? { ...options, path: target } : target)
  const put = store.put.bind(store)
  const remove = store.remove.bind(store)
  const batch = store.batch.bind(store)
  const transactionSync = store.transactionSync.bind(store)
  let steps: Set<Step> = new Set()

  function collectSteps<T>(mine: Set<Step>, work: () => T): T {
    steps = mine
    const result = work()
    reachAll('before', mine)
    return result
  }

  const watched = {
    put(key: Key, value: Buffer): Promise<boolean> {
      const step = stepOf(key, value)
      if (step !== undefined) steps.add(step)
      return put(key, value)
    },
    remove(key: Key): Promise<boolean> {
      if (spaceOf(key) === 'p') steps.add('flush of an ended branch')
      return remove(key)
    },
    async batch(work: () => void): Promise<boolean> {
      const mine = new Set<Step>()
      const result = await batch(() => collectSteps(mine, work))
      reachAll('after', mine)
      return result
    },
    transactionSync<T>(work: () => T): T {
      const mine = new Set<Step>()
      const result = transactionSync(() => collectSteps(mine, work))
      reachAll('after', mine)
      return result
    },
  }
  return Object.assign(store, watched)
}

function reachAll(when: 'before' | 'after', steps: ReadonlySet<Step>): void {
  for (const step of steps) reach(`${when} ${step}`)
}

/** The first byte of a key is its type, and `p` is a prepared branch of a participant. */
function stepOf(key: Key, value: Buffer): Step | undefined {
  if (spaceOf(key) === 'p') return 'flush of a prepared branch'
  return Buffer.isBuffer(key) && hasDecision(key, value) && !isInRedoLog(value) ? 'flush of a decision' : undefined
}

function spaceOf(key: Key): string {
  return Buffer.isBuffer(key) ? key.toString('latin1', 0, 1) : ''
}
