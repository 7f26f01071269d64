import async from 'async'
import Bottleneck from 'bottleneck'
import fastq from 'fastq'
import pLimit from 'p-limit-3'
import pQueue6 from 'p-queue-6'
import { describe } from 'vitest'
import { type Job, testSharedQueue } from './rehearsals.ts'

// The cases that `faults.slow.test.ts` runs with p-queue 8, with the other queue libraries.

const runJob = (job: Job): Promise<unknown> => job()

const queues: Readonly<Record<string, () => (job: Job) => Promise<unknown>>> = {
  'p-limit 3': () => pLimit(1),
  'p-queue 6': () => {
    const queue = new pQueue6.default({ concurrency: 1 })
    return (job) => queue.add(job)
  },
  bottleneck: () => {
    const limiter = new Bottleneck({ maxConcurrent: 1 })
    return (job) => limiter.schedule(job)
  },
  fastq: () => {
    const queue = fastq.promise(runJob, 1)
    return (job) => queue.push(job)
  },
  'async.queue': () => {
    const queue = async.queue<Job>(async.asyncify(runJob), 1)
    return (job) => queue.pushAsync(job)
  },
}

describe.for(Object.entries(queues))('a shared queue of %s', ([, createQueue]) => testSharedQueue(createQueue))
