import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  type Epoch,
  encodePayload,
  logParticipant,
  makeKey,
  type Outcome,
  type ParticipantName,
  parseGroupId,
  parseId,
  type ReportedHazard,
  type Revision,
  type TransactionId,
} from '@verdict/protocol'
import {
  type Entry,
  initLmdbStore,
  type LogIndex,
  openLmdbStore,
  type ReplicaId,
  succeedLmdbStore,
  type Term,
} from '@verdict/raft'
import { describe, expect, test } from 'vitest'
import { type Command, decodeCommand, encodeCommand } from '../src/core/machine/command.ts'
import { settingAt } from '../src/core/machine/coordination/settings.ts'
import { newestFormat } from '../src/core/machine/format.ts'
import { recordOf, unsettledCount } from '../src/core/machine/records.ts'
import { logTailOutcomes } from '../src/core/machine/restore-commands.ts'
import { epochOf, horizonOf } from '../src/core/machine/retention.ts'
import { defaultSettings } from '../src/core/settings.ts'
import { restoreGroup } from '../src/restore.ts'
import { LeaderHarness, type ScriptedReplica, settled } from './leader-harness.ts'
import { calledList, decision, group, id, instance, owner, p, q, s, sealed, token } from './samples.ts'

const keptEpochs = 360
const skippedEpochs = 1_000
const restoring = { kind: 'restore', skippedEpochs, keptEpochs } as const
/** Nothing in the backup is so young that its rows are all there. */
const restore = encodeCommand({ ...restoring, rowsSinceMs: Number.MAX_SAFE_INTEGER }, 2)
const list = calledList(p, q, s)
const lost = id(50) // decided after the backup, or not
const { digest } = sealed(lost, list)

/** A leader of a group that was restored, with these records in its backup. */
function restored(...committed: number[]): LeaderHarness {
  return LeaderHarness.leading({ keptEpochs }, ({ replica }) => {
    for (const number of committed) replica.record(decision(id(number), 'committed'))
    replica.apply(restore)
  })
}

function inquire(harness: LeaderHarness, participant: ParticipantName, of = lost) {
  const branches = [{ id: of, digest: sealed(of, list).digest, token: token(participant) }]
  harness.sendAs(participant, { type: 'inquiry', instance: instance(participant), branches })
}

function answers(harness: LeaderHarness): unknown[] {
  return harness.take('inquiryAnswer').flatMap(({ message }) => message.answers.map(({ answer }) => answer))
}

function sweep(harness: LeaderHarness, participant: ParticipantName, of = lost) {
  const rows = [{ id: of, digest: sealed(of, list).digest, token: token(participant) }]
  harness.sendAs(participant, { type: 'sweep', instance: instance(participant), rows })
}

function forget(replica: ScriptedReplica): void {
  for (let times = 0; times < 2 * keptEpochs; times += 1) replica.apply(encodeCommand({ kind: 'advance', keptEpochs }))
}

async function sweepAnswer(
  harness: LeaderHarness,
  participant: ParticipantName,
  of = lost,
): Promise<string | undefined> {
  sweep(harness, participant, of)
  await settled()
  return harness.take('sweepAnswer')[0]?.message.answers[0]?.answer
}

const sentOutcomes = (harness: LeaderHarness): string[] =>
  harness.take('outcome').map(({ subject, message }) => `${message.outcome} ${subject.split('.')[4]}`)

describe('R13: a restored group', () => {
  test('continues in an epoch that no earlier id can have, and accepts no new transaction of an older epoch', async () => {
    const harness = restored()
    const { space } = harness.replica
    expect([epochOf(space), horizonOf(space)]).toEqual([1 + skippedEpochs, skippedEpochs])
    expect(harness.replica.apply(encodeCommand({ kind: 'decide', decision: decision(lost, 'committed') }, 2))).toEqual({
      kind: 'expired',
    })
    const fresh = id(51, { epoch: 1 + skippedEpochs })
    harness.replica.record(decision(fresh, 'committed'))
    expect(recordOf(space, fresh)).toMatchObject({ outcome: 'committed' })
  })

  test('retains the records of its backup for the usual time', () => {
    const { replica } = new LeaderHarness({ keptEpochs })
    replica.record(decision(id(1), 'committed'))
    replica.apply(encodeCommand({ kind: 'settled', ids: [id(1)] }))
    replica.apply(restore)
    const advance = () => replica.apply(encodeCommand({ kind: 'advance', keptEpochs }))
    for (let times = 1; times < keptEpochs; times += 1) advance()
    expect(recordOf(replica.space, id(1))).toMatchObject({ outcome: 'committed', settled: true })
    advance()
    expect(recordOf(replica.space, id(1))).toBeUndefined()
  })

  test.each(['committed', 'aborted'] as const)(
    'does not resend a transaction that was %s before the backup, and retains it for a participant that returns after any time',
    async (outcome) => {
      const harness = LeaderHarness.leading({ keptEpochs }, ({ replica }) => {
        replica.record(decision(id(1), outcome))
        replica.apply(encodeCommand({ kind: 'heard', ids: [id(1)] }, 2))
        replica.apply(restore)
      })
      expect(unsettledCount(harness.replica.space, 10)).toBe(0)
      forget(harness.replica)
      await harness.clock.pass(defaultSettings.maxResendMs)
      expect(sentOutcomes(harness)).toEqual([])
      const branches = [{ id: id(1), digest: decision(id(1), outcome).digest, token: token(p) }]
      harness.sendAs(p, { type: 'inquiry', instance: instance(p), branches })
      await settled()
      expect(answers(harness)).toEqual([outcome])
    },
  )

  test('resends recent outcomes, because a database may have lost its branch in the same accident', async () => {
    const harness = LeaderHarness.leading({ keptEpochs }, ({ replica }) => {
      replica.record(decision(id(1), 'committed'))
      replica.apply(encodeCommand({ ...restoring, rowsSinceMs: decision(id(1), 'committed').decidedAtMs }, 2))
    })
    await settled()
    expect(sentOutcomes(harness)).toEqual([`committed ${p}`, `committed ${q}`])
    harness.replica.apply(encodeCommand({ kind: 'settled', ids: [id(1)] }))
    // It may be sent once more, by a delayed message.
    expect(await sweepAnswer(harness, p, id(1))).toBe('kept')
  })

  test('lets participants delete the rows of settled transactions despite the record, so that millions are not swept repeatedly', async () => {
    const harness = LeaderHarness.leading({ keptEpochs }, ({ replica }) => {
      replica.record(decision(id(1), 'committed'))
      replica.apply(encodeCommand({ kind: 'settled', ids: [id(1)] }))
      replica.apply(restore)
    })
    expect(await sweepAnswer(harness, p, id(1))).toBe('forgotten')
    expect(recordOf(harness.replica.space, id(1))).toMatchObject({ outcome: 'committed' })
  })

  test('records a hazard of a restored record, but does not resend it to other participants, whose rows may be gone', async () => {
    const harness = restored(1)
    const { digest: of } = decision(id(1), 'committed')
    const lostThere = { type: 'hazard', id: id(1), digest: of, kind: 'effects-lost', note: 'gone' } as const
    harness.sendAs(p, { ...lostThere, instance: instance(p) })
    await harness.clock.pass(defaultSettings.hazardResendMs)
    expect(recordOf(harness.replica.space, id(1))).toMatchObject({
      hazards: [{ participant: p, kind: 'effects-lost' }],
    })
    expect(sentOutcomes(harness)).toEqual([])
  })

  describe('with a commit that was settled in the backup, and that a hazard has made unsettled', () => {
    const { digest: of } = decision(id(1), 'committed')

    async function report(harness: LeaderHarness, participant: ParticipantName, kind: ReportedHazard) {
      const hazard = { type: 'hazard', id: id(1), digest: of, kind, note: 'seen' } as const
      harness.sendAs(participant, { ...hazard, instance: instance(participant) })
      await settled()
    }

    async function withHazard({ isSettled = true } = {}): Promise<LeaderHarness> {
      const harness = LeaderHarness.leading({ keptEpochs }, ({ replica }) => {
        replica.record(decision(id(1), 'committed'))
        if (isSettled) replica.apply(encodeCommand({ kind: 'settled', ids: [id(1)] }))
        replica.apply(encodeCommand({ ...restoring, rowsSinceMs: 0 }, 2))
      })
      await report(harness, p, 'other-branch-prepared')
      harness.bus.sent.length = 0
      return harness
    }

    const hazards = (harness: LeaderHarness) =>
      recordOf(harness.replica.space, id(1))?.hazards.map(({ participant, kind }) => `${participant} ${kind}`)

    test('records no hazard for the deleted row of another participant, and settles once the hazard is resolved', async () => {
      const harness = await withHazard()
      await report(harness, q, 'effects-lost')
      expect(hazards(harness)).toEqual([`${p} other-branch-prepared`])
      expect(harness.take('hazardNoted')).toHaveLength(1)
      harness.order(id(1), { kind: 'resolve', participant: p, by: 'alice', because: 'repaired' })
      await harness.clock.pass(defaultSettings.hazardResendMs)
      expect(recordOf(harness.replica.space, id(1))).toMatchObject({ settled: true })
    })

    test('records lost effects at the participant that has the hazard', async () => {
      const harness = await withHazard()
      await report(harness, p, 'effects-lost')
      expect(hazards(harness)).toEqual([`${p} other-branch-prepared`, `${p} effects-lost`])
    })

    test('differs from a commit that was unsettled in the backup, whose missing row is a hazard', async () => {
      const harness = await withHazard({ isSettled: false })
      await report(harness, q, 'effects-lost')
      expect(hazards(harness)).toEqual([`${p} other-branch-prepared`, `${q} effects-lost`])
    })
  })

  test('answers an inquiry from the backup, but gives no outcome that the backup may lack', async () => {
    const harness = restored(1)
    const known = decision(id(1), 'committed')
    const branches = [{ id: id(1), digest: known.digest, token: token(p) }]
    harness.sendAs(p, { type: 'inquiry', instance: instance(p), branches })
    await settled()
    expect(answers(harness)).toEqual(['committed'])
    inquire(harness, p)
    await settled()
    expect(answers(harness)).toEqual(['pending'])
    expect(harness.take('prepare')).toEqual([])
    expect(harness.leader.unaccounted.list(10)).toEqual([{ id: lost, heldBy: [p], ageMs: 0 }])
  })

  test('shows the outcome in its old log, until the transaction has an outcome', async () => {
    const harness = LeaderHarness.leading({ keptEpochs }, ({ replica }) => {
      const later = [{ id: lost, outcome: 'committed' }] as const
      replica.apply(encodeCommand({ ...restoring, rowsSinceMs: 0, later }, 2))
      replica.apply(encodeCommand({ ...restoring, rowsSinceMs: 0, skippedEpochs: 0 }, 2))
    })
    inquire(harness, p)
    inquire(harness, p, id(51))
    await settled()
    expect(answers(harness)).toEqual(['pending', 'pending'])
    expect(harness.leader.unaccounted.list(10)).toEqual([
      { id: lost, heldBy: [p], ageMs: 0, inLog: 'committed' },
      { id: id(51), heldBy: [p], ageMs: 0 },
    ])
    sweep(harness, s)
    await settled()
    expect(logTailOutcomes.get(harness.replica.space, lost)).toBeUndefined()
  })

  test('lets an operator decide against the old log only if the command confirms that risk', async () => {
    const harness = LeaderHarness.leading({ keptEpochs }, ({ replica }) => {
      replica.apply(encodeCommand({ ...restoring, rowsSinceMs: 0, later: [{ id: lost, outcome: 'committed' }] }, 2))
      replica.apply(encodeCommand({ ...restoring, rowsSinceMs: 0, skippedEpochs: 0 }, 2))
    })
    inquire(harness, p)
    await settled()
    await harness.clock.pass(defaultSettings.evidenceMs)
    const outcomeAfter = async (...confirmed: ('against-log' | 'expired-record')[]): Promise<string | undefined> => {
      harness.order(lost, { kind: 'abort', by: 'alice', because: 'the client saw an error', confirmed })
      await settled()
      return recordOf(harness.replica.space, lost)?.outcome
    }
    expect(await outcomeAfter()).toBeUndefined()
    expect(await outcomeAfter('expired-record')).toBeUndefined()
    expect(await outcomeAfter('against-log')).toBe('aborted')
  })

  test('shows the participants that hold no branch, if a holder has the list', async () => {
    const harness = restored()
    const branches = [{ id: lost, digest, token: token(p), list }]
    harness.sendAs(p, { type: 'inquiry', instance: instance(p), branches })
    inquire(harness, q)
    await settled()
    expect(harness.leader.unaccounted.list(10)).toEqual([{ id: lost, heldBy: [p, q], missing: [s], ageMs: 0 }])
  })

  test('reports what a holder may have committed before its store was restored, since no participant has a row of that any more', async () => {
    const harness = LeaderHarness.leading({ keptEpochs }, ({ replica }) => {
      replica.record(decision(id(1), 'committed'))
      replica.apply(encodeCommand({ kind: 'settled', ids: [id(1)] }))
      forget(replica)
      replica.apply(restore)
    })
    inquire(harness, p, id(1))
    await settled()
    expect(harness.leader.unaccounted.list(10)).toMatchObject([{ id: id(1), heldBy: [p], mayBeForgotten: true }])
  })

  test('commits everywhere what one participant has committed', async () => {
    const harness = restored()
    inquire(harness, p)
    inquire(harness, q)
    sweep(harness, s)
    await settled()
    expect(recordOf(harness.replica.space, lost)).toMatchObject({
      outcome: 'committed',
      digest,
      settled: false,
      actor: { kind: 'holder', participant: s },
    })
    expect(sentOutcomes(harness)).toEqual([`committed ${p}`, `committed ${q}`])
    expect(harness.leader.unaccounted.list(10)).toEqual([])
  })

  test('records each commit that a row proves, so that the row may be deleted and a late holder still gets the outcome', async () => {
    const harness = restored()
    expect(await sweepAnswer(harness, s)).toBe('forgotten')
    expect(harness.events).not.toContainEqual(expect.objectContaining({ kind: 'recovered' }))
    forget(harness.replica)
    harness.bus.sent.length = 0
    inquire(harness, q)
    await settled()
    const [answer] = harness.take('inquiryAnswer')
    expect(answer?.message.answers).toMatchObject([{ answer: 'committed', token: token(q) }])
  })

  test('records no hazard for a row that it allowed the participant to delete', async () => {
    const harness = restored()
    const known = [q, s]
    for (const participant of known) expect(await sweepAnswer(harness, participant)).toBe('forgotten')
    const lostAt = (participant: ParticipantName): void =>
      harness.sendAs(participant, {
        type: 'hazard',
        id: lost,
        digest,
        kind: 'effects-lost',
        note: 'gone',
        instance: instance(participant),
      })
    // One of its instances still has the branch in memory, and inquires.
    for (const participant of known) lostAt(participant)
    await settled()
    expect(recordOf(harness.replica.space, lost)).toMatchObject({ hazards: [] })
    expect(harness.take('hazardNoted')).toHaveLength(known.length)
    lostAt(p)
    await settled()
    expect(recordOf(harness.replica.space, lost)).toMatchObject({ hazards: [{ participant: p, kind: 'effects-lost' }] })
  })

  test('never treats an abort as a commit because a participant committed it by hand', async () => {
    const harness = LeaderHarness.leading({ keptEpochs }, ({ replica }) => {
      replica.record(decision(id(1), 'aborted'))
      const hazard = { id: id(1), participant: p, hazard: 'aborted-met-committed', note: 'by hand' } as const
      replica.apply(encodeCommand({ kind: 'hazard', ...hazard }))
      const resolution = { by: 'alice', as: owner, because: 'taken back', atMs: 1 }
      replica.apply(encodeCommand({ kind: 'resolve', id: id(1), participant: p, resolution }))
      replica.apply(encodeCommand({ kind: 'settled', ids: [id(1)] }))
      replica.apply(restore)
    })
    forget(harness.replica)
    sweep(harness, p, id(1))
    await settled()
    expect(recordOf(harness.replica.space, id(1))).toMatchObject({ outcome: 'aborted' })
  })

  test('lets no participant delete a row that proves a commit before that is recorded', async () => {
    const harness = restored()
    harness.replica.refusal = new Error('overloaded')
    expect(await sweepAnswer(harness, s)).toBeUndefined()
    harness.replica.refusal = undefined
    expect(await sweepAnswer(harness, s)).toBe('forgotten')
  })

  test('confirms a hazard only once it has a record of the transaction', async () => {
    const harness = restored()
    const report = {
      type: 'hazard',
      id: lost,
      digest,
      kind: 'effects-lost',
      note: 'gone',
      instance: instance(p),
    } as const
    harness.sendAs(p, report)
    await settled()
    expect(harness.take('hazardNoted')).toEqual([])
    sweep(harness, s)
    await settled()
    harness.sendAs(p, report)
    await settled()
    expect(harness.take('hazardNoted')).toHaveLength(1)
    expect(recordOf(harness.replica.space, lost)).toMatchObject({ hazards: [{ participant: p, kind: 'effects-lost' }] })
  })

  test('releases a branch that an operator had released before, but none that may be committed', async () => {
    const order = { participant: p, resolution: { by: 'alice', as: owner, because: 'it is lost', atMs: 1 } } as const
    const harness = LeaderHarness.leading({ keptEpochs }, ({ replica }) => {
      forget(replica)
      expect(replica.apply(encodeCommand({ kind: 'release', id: lost, ...order }))).toEqual({ kind: 'released' })
      replica.apply(restore)
      expect(replica.apply(encodeCommand({ kind: 'release', id: id(51), ...order }))).toEqual({ kind: 'done' })
    })
    inquire(harness, p)
    await settled()
    expect(answers(harness)).toEqual(['released'])
  })

  test.each(['commit', 'abort'] as const)(
    'lets an operator %s a remaining transaction, once the participants have had time to report a commit',
    async (kind) => {
      const harness = restored()
      inquire(harness, p)
      inquire(harness, q)
      const partly = kind === 'commit' ? { partly: true as const } : {}
      const order = () => harness.order(lost, { kind, by: 'alice', because: 'the receipt says so', ...partly })
      const early = order()
      await settled()
      expect(harness.answers(early)).toMatchObject([{ done: 'nothing', found: { kind: 'expired' } }])
      await harness.clock.pass(defaultSettings.evidenceMs)
      const late = order()
      await settled()
      const outcome = kind === 'commit' ? 'committed' : 'aborted'
      expect(harness.answers(late)).toMatchObject([{ done: 'recorded', found: { outcome, actor: { by: 'alice' } } }])
      expect(sentOutcomes(harness)).toEqual([`${outcome} ${p}`, `${outcome} ${q}`])
    },
  )

  test('does not commit at only some participants, unless an operator requests that', async () => {
    const harness = restored()
    const hold = (participant: ParticipantName): void => {
      const branches = [{ id: lost, digest, token: token(participant), list }]
      harness.sendAs(participant, { type: 'inquiry', instance: instance(participant), branches })
    }
    const commit = async (): Promise<unknown> => {
      const request = harness.order(lost, { kind: 'commit', by: 'alice', because: 'the receipt says so' })
      await settled()
      return harness.answers(request).map((answer) => answer.type === 'operated' && answer.done)
    }
    inquire(harness, p) // without the list the other participants are unknown
    await harness.clock.pass(defaultSettings.evidenceMs)
    expect(await commit()).toEqual(['partial'])
    hold(p)
    hold(q)
    expect(await commit()).toEqual(['partial'])
    hold(s)
    expect(await commit()).toEqual(['recorded'])
  })

  test('does not wait for the holders of a transaction, whatever other commits they report', async () => {
    const harness = restored()
    inquire(harness, p)
    await harness.clock.pass(defaultSettings.evidenceMs)
    sweep(harness, p, id(52))
    await settled()
    const request = harness.order(lost, { kind: 'abort', by: 'alice', because: 'it took too long' })
    await settled()
    expect(harness.answers(request)).toMatchObject([{ done: 'recorded' }])
  })

  test('lets no operator decide while participants still report commits, because this one may be among the next', async () => {
    const harness = restored()
    inquire(harness, p)
    await harness.clock.pass(defaultSettings.evidenceMs)
    sweep(harness, s, id(52))
    await settled()
    const request = harness.order(lost, { kind: 'abort', by: 'alice', because: 'it took too long' })
    await settled()
    expect(harness.answers(request)).toMatchObject([{ done: 'nothing' }])
    expect(harness.leader.unaccounted.list(10)).toMatchObject([{ id: lost, ageMs: 0 }])
  })

  test('does not commit by hand if several lists are held, because at most one of them had all votes', async () => {
    const harness = restored()
    inquire(harness, p)
    const other = sealed(lost, calledList(q, s)).digest
    const branches = [{ id: lost, digest: other, token: token(q) }]
    harness.sendAs(q, { type: 'inquiry', instance: instance(q), branches })
    await harness.clock.pass(defaultSettings.evidenceMs)
    const request = harness.order(lost, { kind: 'commit', by: 'alice', because: 'it looked right' })
    await settled()
    expect(harness.answers(request)).toMatchObject([{ done: 'nothing' }])
  })
})

test('R13: a group that is restored twice from one backup continues after every epoch that the first restore could use', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'verdict-restore-'))
  try {
    const n1 = 'n1' as ReplicaId
    const backup = join(folder, 'n1')
    await initLmdbStore({ path: backup, group, replica: n1, members: [n1] })
    const restoredAt = async (replica: ReplicaId, wallMs: number): Promise<Epoch> => {
      const path = join(folder, replica)
      const store = await openLmdbStore({ path, ...(await succeedLmdbStore({ from: backup, path, replica })) })
      const manifest = { version: 1, ...parseGroupId(group), replicas: [n1], keptEpochs } as const
      return await restoreGroup(manifest, replica, store, wallMs)
    }
    const [begunMs, livedMs] = [Date.UTC(2030, 0), 60_000]
    const first = await restoredAt('n1-a' as ReplicaId, begunMs)
    const last = first + livedMs / defaultSettings.epochMs
    expect(await restoredAt('n1-b' as ReplicaId, begunMs + livedMs)).toBeGreaterThan(last)
    await expect(restoredAt('n1-c' as ReplicaId, 0)).rejects.toThrow('Correct the clock')
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
})

test('R13: a restored group resends no outcome that a group with a short retention and its participants may have deleted', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'verdict-restore-'))
  try {
    const n1 = 'n1' as ReplicaId
    const [from, path, replica] = [join(folder, 'n1'), join(folder, 'n1-a'), 'n1-a' as ReplicaId]
    await initLmdbStore({ path: from, group, replica: n1, members: [n1] })
    const identity = await succeedLmdbStore({ from, path, replica })
    const wallMs = Date.UTC(2030, 0)
    const manifest = { version: 1, ...parseGroupId(group), replicas: [n1], keptEpochs: 3 } as const
    await restoreGroup(manifest, replica, await openLmdbStore({ path, ...identity }), wallMs)
    const store = await openLmdbStore({ path, ...identity })
    const commands = store
      .read((store.base.index + 1) as LogIndex, 10, Number.POSITIVE_INFINITY)
      .flatMap((entry) => (entry.kind === 'command' ? [decodeCommand(entry.command)] : []))
    await store.close()
    // What was decided at the end of an epoch, under an id of the one before, is forgotten one epoch later.
    const [restoring] = commands.filter(({ kind }) => kind === 'restore')
    expect(restoring).toMatchObject({ rowsSinceMs: wallMs - defaultSettings.epochMs / 2 })
    // The previous release can still run the group.
    expect(commands.filter(({ kind }) => kind === 'upgrade')).toEqual([{ kind: 'upgrade', to: 4 }])
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
})

test('R13: a group that is restored from the store of a killed replica shows its unapplied entries, and has its settings', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'verdict-restore-'))
  try {
    const members = ['n1', 'n2', 'n3'] as ReplicaId[]
    const [from, path, n1, replica] = [join(folder, 'n1'), join(folder, 'n1-a'), 'n1', 'n1-a'] as [
      string,
      string,
      ReplicaId,
      ReplicaId,
    ]
    const old = { group, replica: n1, members }
    await initLmdbStore({ path: from, ...old })
    const [limit, changed, refused] = [
      makeKey('setting', 'stock/limit'),
      makeKey('setting', 'stock/changed'),
      makeKey('setting', 'stock/refused'),
    ]
    const value = encodePayload(2, 'A value')
    const [clockUs, session] = [1_000, 1_001 as Revision]
    const branches = [
      ...decision(id(52), 'committed').branches,
      { participant: logParticipant, vote: 'prepared', token: token(p) },
    ] as const
    const many = Array.from({ length: 600 }, (_, position) => id(100 + position))
    const decide = (of: TransactionId, outcome: Outcome): Command => ({
      kind: 'decide',
      decision: decision(of, outcome),
    })
    const commands: readonly Command[] = [
      { kind: 'upgrade', to: newestFormat },
      decide(lost, 'committed'),
      decide(lost, 'aborted'),
      decide(id(51), 'aborted'),
      {
        kind: 'decideUnder',
        decision: { ...decision(id(52), 'committed'), branches },
        clockUs,
        steps: [changed, refused].map((position) => ({
          kind: 'put',
          place: position,
          value: encodePayload(1, 'A value'),
        })),
      },
      { kind: 'enter', owner, inbox: 'there', ttlMs: 10_000, clockUs },
      { kind: 'act', session, n: 1, deeds: [{ kind: 'set', place: limit, value }], clockUs: 2_000 },
      {
        kind: 'act',
        session,
        n: 2,
        clockUs: 3_000,
        deeds: [
          { kind: 'set', place: refused, value, expect: 0 as Revision },
          { kind: 'set', place: changed, value, expect: clockUs as Revision },
        ],
      },
      ...many.map((of) => decide(of, 'committed')),
    ]
    const entries = commands.map((command, position): Entry => {
      return {
        kind: 'command',
        term: 1 as Term,
        index: (position + 1) as LogIndex,
        command: encodeCommand(command, newestFormat),
      }
    })
    const store = await openLmdbStore({ path: from, ...old })
    await store.write({ ...store.state, entries, changes: new Map() })
    await store.close()

    const { laterEntries, ...identity } = await succeedLmdbStore({ from, path, replica })
    const manifest = { version: 1, ...parseGroupId(group), replicas: members, keptEpochs } as const
    await restoreGroup(manifest, replica, await openLmdbStore({ path, ...identity }), Date.UTC(2030, 0), laterEntries)
    const restoredStore = await openLmdbStore({ path, ...identity })
    expect(logTailOutcomes.get(restoredStore, lost)).toBe('committed')
    expect(logTailOutcomes.get(restoredStore, id(51))).toBe('aborted')
    expect(new Set(many.map((of) => logTailOutcomes.get(restoredStore, of)))).toEqual(new Set(['committed']))
    expect(recordOf(restoredStore, lost)).toBeUndefined()
    expect(settingAt(restoredStore, limit)).toEqual({ value, revision: 2_000 })
    expect(settingAt(restoredStore, changed)).toEqual({ value, revision: 3_000 })
    expect(settingAt(restoredStore, refused)).toBeUndefined()
    expect(logTailOutcomes.get(restoredStore, id(52))).toBe('committed')
    await restoredStore.close()
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
})

test('a group that was not restored commits nothing by hand, and resumes a transaction after an inquiry', async () => {
  const harness = LeaderHarness.leading()
  inquire(harness, p)
  await harness.clock.pass(defaultSettings.evidenceMs)
  const request = harness.order(lost, { kind: 'commit', by: 'alice', because: 'it looked right' })
  await settled()
  expect(harness.answers(request)).not.toMatchObject([{ found: { outcome: 'committed' } }])
  expect(parseId(lost).epoch).toBe(1 as Epoch)
})
