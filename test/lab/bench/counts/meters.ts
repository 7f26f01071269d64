import { createHook } from 'node:async_hooks'
import { type HeapProfiler, Session } from 'node:inspector'
import { GCProfiler, getHeapStatistics } from 'node:v8'

/** Amounts of work by their names. */
export type Counts = Record<string, number>

/**
 * Each meter starts to count in this process, and returns a function that stops it. They run one at a time, because
 * counting objects allocates.
 */
export const meters = { bytes: countBytes, objects: countObjects, files: countBytesByFile } as const
export type Meter = keyof typeof meters

/**
 * Allocation is the growth of the JavaScript heap plus what was collected meanwhile. The contents of buffers are
 * outside that heap.
 */
function countBytes(): () => Counts {
  const collections = new GCProfiler()
  collections.start()
  const before = getHeapStatistics().used_heap_size
  return () => {
    let bytes = getHeapStatistics().used_heap_size - before
    for (const { beforeGC, afterGC } of collections.stop().statistics)
      bytes += beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize
    return { kB: bytes / 1_000 }
  }
}

function countObjects(): () => Counts {
  const counts = { promises: 0, timers: 0 }
  const hook = createHook({
    init(_id, type) {
      if (type === 'PROMISE') counts.promises += 1
      if (type === 'Timeout' || type === 'Immediate') counts.timers += 1
    },
  }).enable()
  return () => {
    hook.disable()
    return counts
  }
}

/** Samples the allocated kB. Those of built-in functions and of Node are charged to the nearest caller with a file. */
function countBytesByFile(): () => Counts {
  const session = new Session()
  session.connect()
  const options = {
    samplingInterval: 2_048,
    includeObjectsCollectedByMajorGC: true,
    includeObjectsCollectedByMinorGC: true,
  }
  session.post('HeapProfiler.startSampling', options)
  const counts: Counts = {}
  const add = ({ callFrame, selfSize, children }: HeapProfiler.SamplingHeapProfileNode, caller: string): void => {
    const file = /.*\/(?:node_modules\/|(?=packages\/|test\/lab\/))(.*)/.exec(callFrame.url)?.[1] ?? caller
    counts[file] = (counts[file] ?? 0) + selfSize / 1_000
    for (const child of children) add(child, file)
  }
  return () => {
    // A session in the same thread replies synchronously.
    session.post('HeapProfiler.stopSampling', (_error, { profile }) => add(profile.head, 'node'))
    session.disconnect()
    return counts
  }
}
