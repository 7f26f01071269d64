import assert from 'node:assert/strict'
import { inspect } from 'node:util'
import type {
  BranchNote,
  BranchSnapshot,
  CommitNote,
  CommitResult,
  LockWait,
  LockWaitSource,
  OpenBranch,
  OpenCall,
  Resource,
} from '@verdict/participant'
import { groupOf, parseId, type TransactionId } from '@verdict/protocol'
import { checkRule, type ResourceHarness, rulesFor, type SimulatedSession } from '@verdict/testing'
import { describe, expect, test } from 'vitest'
import { simulatedHarness } from './simulated.ts'

type Simulated = Resource<SimulatedSession>

/** The simulated database, with a resource that breaks one rule of the contract. */
function broken(change: (correct: Simulated) => Partial<Simulated>): ResourceHarness<SimulatedSession> {
  return {
    lacks: simulatedHarness.lacks,
    async create() {
      const store = await simulatedHarness.create()
      return {
        ...store,
        instance: async () => changed(await store.instance(), change),
        otherRole: async () => changed((await store.otherRole?.()) ?? assert.fail(), change),
      }
    },
  }
}

function changed(correct: Simulated, change: (correct: Simulated) => Partial<Simulated>): Simulated {
  const members = [
    'start',
    'open',
    'finish',
    'look',
    'inDoubt',
    'tombstone',
    'raiseFloor',
    'floors',
    'collect',
    'forget',
    'explain',
    'stop',
  ] as const
  const bound = Object.fromEntries(members.map((name) => [name, correct[name].bind(correct)]))
  return { ...(bound as unknown as Simulated), ...change(correct) }
}

function endsOf(branch: OpenBranch<SimulatedSession>): Omit<OpenBranch<SimulatedSession>, 'session'> {
  return {
    prepare: (note) => branch.prepare(note),
    commit: (note) => branch.commit(note),
    rollback: () => branch.rollback(),
  }
}

/** Changes `prepare` of all branches. */
function preparing(
  correct: Simulated,
  prepare: (
    branch: OpenBranch<SimulatedSession>,
    note: BranchNote,
  ) => ReturnType<OpenBranch<SimulatedSession>['prepare']>,
): Partial<Simulated> {
  return {
    async open(options) {
      const branch = await correct.open(options)
      return { ...endsOf(branch), session: branch.session, prepare: (note) => prepare(branch, note) }
    },
  }
}

/** Changes `commit` of all branches. */
function committing(
  correct: Simulated,
  commit: (branch: OpenBranch<SimulatedSession>, note: CommitNote) => Promise<CommitResult>,
): Partial<Simulated> {
  return {
    async open(options) {
      const branch = await correct.open(options)
      return { ...endsOf(branch), session: branch.session, commit: (note) => commit(branch, note) }
    },
  }
}

/** Changes `lockWaits`. */
function reporting(
  correct: Simulated,
  change: (source: LockWaitSource) => Partial<LockWaitSource>,
): Partial<Simulated> {
  return {
    async start(context) {
      const facts = await correct.start(context)
      const source = facts.lockWaits ?? assert.fail()
      const bound: LockWaitSource = { read: (ms) => source.read(ms), ownerOf: (session) => source.ownerOf?.(session) }
      return { ...facts, lockWaits: { ...bound, ...change(source) } }
    },
  }
}

/** Changes `snapshot` of all branches. */
function snapshotting(
  correct: Simulated,
  change: (snapshot: BranchSnapshot) => Partial<BranchSnapshot>,
): Partial<Simulated> {
  return {
    async open(options) {
      const branch = await correct.open(options)
      const snapshot = branch.snapshot?.() ?? assert.fail()
      return { ...endsOf(branch), session: branch.session, snapshot: () => ({ ...snapshot, ...change(snapshot) }) }
    },
  }
}

/** Changes `promote` of all deferred calls. */
function promoting(
  correct: Simulated,
  change: (branch: OpenBranch<SimulatedSession>, open: OpenCall) => Partial<OpenBranch<SimulatedSession>>,
  idOf = (id: TransactionId, _ofAttempt: TransactionId): TransactionId => id,
): Partial<Simulated> {
  return {
    async start(context) {
      const facts = await correct.start(context)
      const calls = facts.calls ?? assert.fail()
      const openCall: typeof calls.open = async (of, options) => {
        const open = await calls.open(of, options)
        const promote = (id: TransactionId): OpenBranch<SimulatedSession> => {
          const branch = open?.promote?.(idOf(id, options.id ?? id)) as OpenBranch<SimulatedSession>
          return { ...endsOf(branch), session: branch.session, ...change(branch, open ?? assert.fail()) }
        }
        return open && { ...open, promote }
      }
      return { ...facts, calls: { ...calls, open: openCall } }
    },
  }
}

/** The matching rules that the suite reports as broken, each with the message and stack of its failed assertion. */
async function brokenRules(
  harness: ResourceHarness<SimulatedSession>,
  pattern: RegExp = /^/,
): Promise<readonly string[]> {
  const rules = rulesFor(harness).filter(({ sentence }) => pattern.test(sentence))
  const outcomes = await Promise.all(
    rules.map((rule) =>
      checkRule(rule, harness).then(
        () => [],
        (error: unknown) => [`${rule.sentence}\n${inspect(error)}`],
      ),
    ),
  )
  return outcomes.flat()
}

const defects: readonly {
  readonly defect: string
  readonly caughtBy: RegExp
  change: (correct: Simulated) => Partial<Simulated>
}[] = [
  {
    defect: 'reports prepared before it is durable',
    caughtBy: /^prepared: effects and row are durable/,
    change: (correct) =>
      preparing(correct, async (branch, note) => {
        void branch.prepare(note).catch(() => {})
        return { kind: 'prepared' }
      }),
  },
  {
    defect: 'prepares a branch without a write that was not awaited',
    caughtBy: /^refused: a branch of which a write has no answer yet/,
    change: (correct) => ({
      async open(options) {
        const branch = await correct.open(options)
        const { table } = branch.session
        const put: typeof table.put = async (key, value) => {
          await Promise.resolve() // as a resource does that locks before it reports its transaction
          await table.put(key, value)
        }
        return { ...endsOf(branch), session: { table: { ...table, put } } }
      },
    }),
  },
  {
    defect: 'returns from finish before the outcome is durable',
    caughtBy: /^finish committed: effects and a row/,
    change: (correct) => ({
      async finish(branch, ending) {
        void correct.finish(branch, ending).catch(() => {})
        return 'done'
      },
    }),
  },
  {
    defect: 'forgets the tombstone of an aborted branch',
    caughtBy: /^finish aborted: effects are gone and a row/,
    change: (correct) => ({
      finish: (branch, ending) => correct.finish(branch, ending === 'aborted' ? 'discarded' : ending),
    }),
  },
  {
    defect: 'reports a branch of another role as busy',
    caughtBy: /^a branch that another role has prepared is not busy/,
    change: (correct) => ({
      finish: (branch, ending) => correct.finish(branch, ending).catch(() => 'busy'),
    }),
  },
  {
    defect: 'gives each branch the session state of the one before',
    caughtBy: /^session state does not outlive its branch/,
    change(correct) {
      let before = {}
      return {
        async open(options) {
          const branch = await correct.open(options)
          const session = { ...before, ...branch.session }
          before = session
          return { ...endsOf(branch), session }
        },
      }
    },
  },
  {
    defect: 'writes no tombstone',
    caughtBy: /^tombstone: a row that says aborted is durable/,
    change: () => ({ tombstone: async () => 'done' }),
  },
  {
    defect: 'reports no row while a branch is prepared',
    caughtBy: /^look: shows a prepared branch/,
    change: (correct) => ({
      async look(id) {
        const row = await correct.look(id)
        return row.state === 'prepared' ? { state: 'nothing' } : row
      },
    }),
  },
  {
    defect: 'prepares a second branch of an id',
    caughtBy: /^exists: another branch of the id is prepared/,
    change: (correct) =>
      preparing(correct, async (branch, note) => {
        const result = await branch.prepare(note)
        return result.kind === 'exists' || result.kind === 'busy' ? { kind: 'prepared' } : result
      }),
  },
  {
    defect: 'finishes a branch whatever its token',
    caughtBy: /^finish committed under another digest or token is absent/,
    change: (correct) => ({
      async finish(branch, ending) {
        const row = await correct.look(branch.id)
        return row.state === 'prepared'
          ? correct.finish({ id: branch.id, digest: row.digest, token: row.token }, ending)
          : correct.finish(branch, ending)
      },
    }),
  },
  {
    defect: 'rolls back a branch that may have been prepared',
    caughtBy: /^busy: a branch that was prepared after all/,
    change: (correct) =>
      preparing(correct, async (branch, note) => {
        const result = await branch.prepare(note)
        if (result.kind === 'busy') await correct.finish(note, 'discarded')
        return result
      }),
  },
  {
    defect: 'reports a lock wait that has ended',
    caughtBy: /^lockWaits: a waiter names an open holder/,
    change: (correct) =>
      reporting(correct, (source) => {
        let last: readonly LockWait[] | undefined
        return {
          async read(minRunningMs) {
            if (minRunningMs > 0) return undefined
            last = (await source.read(0)) ?? last
            return last
          },
        }
      }),
  },
  {
    defect: 'remembers the owner of a session after its branch has ended',
    caughtBy: /^lockWaits: a holder of another instance/,
    change: (correct) =>
      reporting(correct, (source) => {
        let last: ReturnType<NonNullable<LockWaitSource['ownerOf']>>
        return { ownerOf: (session) => (last ??= source.ownerOf?.(session)) }
      }),
  },
  {
    defect: 'keeps no floor',
    caughtBy: /^expired: a branch at or below the floor/,
    change: () => ({ raiseFloor: async () => 'raised' }),
  },
  {
    defect: 'deletes committed rows without a call of forget',
    caughtBy: /^collect: shows each committed row of a logged transaction/,
    change: (correct) => ({
      async collect(group, limit, after) {
        const collected = await correct.collect(group, limit, after)
        await correct.forget(collected.logged.map(({ id }) => id))
        return collected
      },
    }),
  },
  {
    defect: 'forgets rows whose ids may still come',
    caughtBy: /^forget: deletes the named committed rows at or below the floor/,
    change: (correct) => ({
      async forget(ids) {
        for (const id of ids) await correct.raiseFloor(groupOf(id), parseId(id).epoch)
        await correct.forget(ids)
      },
    }),
  },
  {
    defect: 'reports committed before it is durable',
    caughtBy: /^committed: effects and a lone row/,
    change: (correct) =>
      committing(correct, async (branch, note) => {
        void branch.commit(note).catch(() => {})
        return { kind: 'committed' }
      }),
  },
  {
    defect: 'keeps no row of a lone branch that wrote nothing, despite rowAlways',
    caughtBy: /^rowAlways: a branch that wrote nothing keeps a row/,
    change: (correct) =>
      committing(correct, async (branch, note) => {
        const result = await branch.commit({ ...note, rowAlways: false })
        return result.kind === 'read-only' ? { kind: 'committed' } : result
      }),
  },
  {
    defect: 'reports committed although a tombstone exists',
    caughtBy: /^commit exists: the id is aborted already/,
    change: (correct) =>
      committing(correct, async (branch, note) => {
        const result = await branch.commit(note)
        return result.kind === 'exists' ? { kind: 'committed' } : result
      }),
  },
  {
    defect: 'treats a lost reply to a commit as a refusal',
    caughtBy: /^commit busy: a tombstone waits for the lost commit/,
    change: (correct) =>
      committing(correct, async (branch, note) => {
        const result = await branch.commit(note)
        if (result.kind !== 'busy') return result
        return { kind: 'refused', reason: { code: 'resource-refused', message: 'Lost.', retryable: true } }
      }),
  },
  {
    defect: 'releases read locks with its vote, while other branches may still acquire locks',
    caughtBy: /^prepared: locks on what was only read are kept/,
    change: (correct) =>
      preparing(correct, (branch, note) => {
        const { othersMayLock: _, ...others } = note
        return branch.prepare(others)
      }),
  },
  {
    defect: 'releases the lock on a key that was read for update',
    caughtBy: /^prepared: a key that was read to be changed stays locked/,
    change: (correct) => ({
      async open(options) {
        const branch = await correct.open(options)
        const { table } = branch.session
        const session = { table: { ...table, getForUpdate: (key: string) => table.get(key) } }
        return {
          session,
          prepare: (note) => branch.prepare(note),
          commit: (note) => branch.commit(note),
          rollback: () => branch.rollback(),
        }
      },
    }),
  },
  {
    defect: 'ignores an effect that writes no row',
    caughtBy: /^committed: an effect that writes no row is final too/,
    change: (correct) => ({
      async open(options) {
        const branch = await correct.open(options)
        const { table } = branch.session
        return { ...endsOf(branch), session: { table: { ...table, notify: async () => {} } } }
      },
    }),
  },
  {
    defect: 'pins a snapshot only when its gate reopens',
    caughtBy: /^snapshot: shows the commits before the pin/,
    change: (correct) =>
      snapshotting(correct, (steps) => ({ pin: async () => {}, reopen: () => steps.pin().then(() => steps.reopen()) })),
  },
  {
    defect: 'closes the gate only at the pin',
    caughtBy: /^snapshot: the gate delays a one-phase commit/,
    change: (correct) =>
      snapshotting(correct, (steps) => ({
        close: async () => {},
        pin: () => steps.close(20_000).then(() => steps.pin()),
      })),
  },
  {
    defect: 'hides that the gate has timed out',
    caughtBy: /^snapshot: the gate opens by itself/,
    change: (correct) =>
      snapshotting(correct, (steps) => ({
        pin: () => steps.pin().catch(() => {}),
        reopen: () => steps.reopen().catch(() => ({ groups: [], marks: {} })),
      })),
  },
  {
    defect: 'reports no groups in a snapshot',
    caughtBy: /^snapshot: reopen reports the groups/,
    change: (correct) =>
      snapshotting(correct, (steps) => ({ reopen: async () => ({ ...(await steps.reopen()), groups: [] }) })),
  },
  {
    defect: 'accepts statement hooks and never calls them',
    caughtBy: /^watchStatements: a (change|delayed read)/,
    change: (correct) => ({
      open: async (options) => Object.assign(await correct.open(options), { watchStatements() {} }),
    }),
  },
  {
    defect: 'reports a rollback to a savepoint that it has not made',
    caughtBy: /^savepoint: rollBack undoes/,
    change: (correct) => ({
      open: async (options) =>
        Object.assign(await correct.open(options), {
          savepoint: () => ({ async release() {}, rollBack: async () => true }),
        }),
    }),
  },
  {
    defect: 'confirms that a branch with a notification is unchanged',
    caughtBy: /^confirmUnchanged: is false after an effect/,
    change: (correct) => ({
      async open(options) {
        const branch = await correct.open(options)
        return Object.assign(branch, { confirmUnchanged: async () => !branch.hasWritten })
      },
    }),
  },
  {
    defect: 'takes a promoted attempt for a branch that has only read',
    caughtBy: /^promote: the branch has written/,
    change: (correct) =>
      promoting(correct, (branch) => ({ endReadOnly: () => branch.rollback().then(() => ({ kind: 'read-only' })) })),
  },
  {
    defect: 'commits a promoted attempt without a journal row',
    caughtBy: /^promote: a one-phase commit/,
    change: (correct) => promoting(correct, (_, open) => ({ commit: ({ calls }) => open.commit(calls) })),
  },
  {
    defect: 'commits a promoted attempt that is rolled back',
    caughtBy: /^promote: a rollback/,
    change: (correct) => promoting(correct, (_, open) => ({ rollback: async () => void (await open.commit()) })),
  },
  {
    defect: 'commits a promoted attempt when it votes',
    caughtBy: /^promote: a prepared branch .* aborted$/,
    change: (correct) =>
      promoting(correct, (_, open) => ({ prepare: () => open.commit().then(() => ({ kind: 'prepared' })) })),
  },
  {
    defect: 'votes in another transaction than the one that has deleted the call',
    caughtBy: /^promote: a prepared branch .* committed$/,
    change: (correct) =>
      promoting(correct, (branch) => ({
        async prepare(note) {
          await branch.rollback()
          const other = await correct.open({ lockTimeoutMs: 150 })
          await other.session.table.put('a', 'new')
          return await other.prepare(note)
        },
      })),
  },
  {
    defect: 'reports the waits of a promoted attempt under the id of the attempt',
    caughtBy: /^promote: the locks and waits/,
    change: (correct) =>
      promoting(
        correct,
        () => ({}),
        (_, ofAttempt) => ofAttempt,
      ),
  },
  {
    defect: 'lets a read-only branch write',
    caughtBy: /^a read-only branch reads, refuses to write/,
    change: (correct) => ({ open: ({ lockTimeoutMs }) => correct.open({ lockTimeoutMs }) }),
  },
  {
    defect: 'omits branches that were prepared before a crash from inDoubt',
    caughtBy: /^inDoubt: shows what was prepared before a crash/,
    change: (correct) => {
      const mine = new Set<string>()
      return {
        ...preparing(correct, async (branch, note) => {
          mine.add(note.id)
          return branch.prepare(note)
        }),
        inDoubt: async (minAgeMs, limit) => (await correct.inDoubt(minAgeMs, limit)).filter(({ id }) => mine.has(id)),
      }
    },
  },
]

describe.concurrent('the conformance suite', () => {
  test('finds no violation in a resource that follows the contract', async () => {
    expect(await brokenRules(broken(() => ({})))).toEqual([])
  })

  test.each(defects)('catches a resource that $defect', async ({ change, caughtBy }) => {
    expect(await brokenRules(broken(change), caughtBy)).not.toEqual([])
  })
})
