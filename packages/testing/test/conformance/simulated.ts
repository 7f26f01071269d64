import { type Clock, systemClock, systemRandom } from '@verdict/runtime'
import { type ResourceHarness, SimulatedDatabase, type SimulatedSession, simulatedResource } from '@verdict/testing'
import { lacksOf, testedResources } from './tested-resources.ts'

/** The system clock of a process that can crash: its timers end with it. */
function mortalClock(): { readonly clock: Clock; die(): void } {
  let isAlive = true
  const after: Clock['after'] = (delayMs, callback) => systemClock.after(delayMs, () => isAlive && callback())
  return {
    clock: { ...systemClock, after },
    die() {
      isAlive = false
    },
  }
}

/** The simulated database on the real clock, slow enough for concurrent requests. */
export const simulatedHarness: ResourceHarness<SimulatedSession> = {
  lacks: lacksOf(testedResources.simulated),
  async create() {
    const database = new SimulatedDatabase({
      clock: systemClock,
      random: systemRandom,
      identity: { place: 'memory', text: 'a simulated database' },
      faults: { latencyMs: [0, 1], flushMs: [0, 2], noticeMs: [0, 3] },
    })
    let instances = 0
    let life = mortalClock()
    const instance = (role?: string) => {
      instances += 1
      const options = { clock: life.clock, instance: `instance ${instances}`, capacity: 100, reportsLockWaits: true }
      return simulatedResource(database, role === undefined ? options : { ...options, role })
    }
    return {
      isShared: true,
      instance: () => instance(),
      otherRole: () => instance('another'),
      read: async ({ table }, key) => (await table.get(key))?.toString(),
      readForUpdate: async ({ table }, key) => (await table.getForUpdate(key))?.toString(),
      write: ({ table }, key, value) => table.put(key, value),
      notify: ({ table }, text) => table.notify(text),
      // A session has no state but its own properties.
      changeSessionState: async (session) => void Object.assign(session, { left: true }),
      readSessionState: async (session) => Object.keys(session),
      notified: async () => database.effects().flatMap(({ notices }) => notices),
      committed: async (key) => database.value(key)?.toString(),
      async crash() {
        life.die()
        life = mortalClock()
        database.crash()
        database.restart()
      },
      spoil: async ({ table }) => void (await table.add('stock', -1, { min: 0 })),
      losePrepareAnswer: () => database.setFaults({ uncertainPrepare: 1 }),
      loseCommitAnswer: () => database.setFaults({ uncertainCommit: 1 }),
      failover: async () => void database.failover({ kind: 'newest', records: 0 }),
      dispose: async () => database.crash(),
    }
  },
}
