import type { InputOf, OutputOf, ParticipantContract } from '@verdict/protocol'
import { Simulation } from '@verdict/runtime/simulated'
import { describe, expect, expectTypeOf, onTestFinished, test, vi } from 'vitest'
import { defineParticipant, operation, Refusal, refuse } from '../src/index.ts'
import { type MemorySession, MemoryStore } from './memory-store.ts'
import { fields } from './schema.ts'

const standing = operation({
  input: fields({ value: 'string' }),
  run({ value }, { write }: MemorySession) {
    write(value)
    return value.length
  },
})

const define = (name = 'payments') =>
  defineParticipant({
    name,
    resource: new MemoryStore().resource(),
    operations: {
      write: {
        input: fields({ value: 'string' }),
        async run({ value }, { write, signal, id }) {
          write(value)
          return { wrote: value, aborted: signal.aborted, id }
        },
      },
      standing,
    },
  })

type Payments = ReturnType<typeof define>

describe('the type of a participant', () => {
  test('satisfies the types of a client', () => {
    expectTypeOf<Payments>().toExtend<ParticipantContract>()
  })

  test('has the input and the value of each operation', () => {
    type Operations = Payments['operations']
    expectTypeOf<InputOf<Operations['write']>>().toEqualTypeOf<{ readonly value: string }>()
    expectTypeOf<OutputOf<Operations['write']>>().toExtend<{ wrote: string; aborted: boolean }>()
    expectTypeOf<OutputOf<Operations['standing']>>().toEqualTypeOf<number>()
    expectTypeOf<Operations['write' | 'standing']>().not.toBeAny()
  })
})

describe('a definition', () => {
  test('with a bad name is refused', () => {
    expect(() => define('Payments')).toThrow(/cannot be the name of a participant/)
  })

  test.each<[unknown, RegExp]>([
    [{ write: { input: {}, run: () => 1 } }, /payments\.write cannot be used: its input is not a Standard Schema/],
    [{ write: { input: fields({}) } }, /it has no function run/],
    [{ ['x'.repeat(65)]: { input: fields({}), run: () => 1 } }, /its name/],
  ])('with a bad operation is refused', (operations, message) => {
    expect(() =>
      defineParticipant({ name: 'payments', resource: new MemoryStore().resource(), operations: operations as never }),
    ).toThrow(message)
  })

  test.each<[object, string]>([
    [{ until: 'SIGKILL' }, "until is the text 'SIGKILL': expected 'SIGTERM' or 'SIGINT'."],
    [{ migrate: Promise.resolve() }, 'migrate is a Promise: expected a function'],
  ])('is not served with %j', async (options, message) => {
    await expect(define().serve(options)).rejects.toThrow(message)
  })

  test('is served once', async () => {
    const simulation = new Simulation({ seed: 1 })
    const outcomes: unknown[] = []
    const process = simulation.process('p', async (world) => {
      const payments = define()
      await payments.serve({ world })
      await payments.serve({ world }).catch((error: unknown) => outcomes.push(error))
    })
    process.start()
    await simulation.runUntil(() => outcomes.length > 0, { withinMs: 1_000 })
    expect(outcomes).toMatchObject([
      { code: 'already-serving', message: expect.stringContaining('define the participant again') },
    ])
  })
})

test('a definition whose start failed can be served again', async () => {
  const simulation = new Simulation({ seed: 1 })
  const outcomes: unknown[] = []
  const process = simulation.process('p', async (world) => {
    const payments = define()
    const start = payments.resource.start.bind(payments.resource)
    payments.resource.start = () => Promise.reject(new Error('not up yet'))
    await payments.serve({ world }).catch((error: Error) => outcomes.push(error.message))
    payments.resource.start = start
    await payments.serve({ world })
    outcomes.push('served')
  })
  process.start()
  await simulation.runUntil(() => outcomes.length > 1, { withinMs: 1_000 })
  expect(outcomes).toEqual(['not up yet', 'served'])
})

/** An entity that refers to itself. */
const order: { sku: string; lines: unknown[] } = { sku: 'a', lines: [] }
order.lines.push({ order })

describe('a refusal', () => {
  test.each([
    [refuse('sold-out'), 'sold-out', 'sold-out', false],
    [refuse('sold-out', 'None are left.'), 'sold-out', 'None are left.', false],
    [
      refuse('sold-out', { sku: 'a', left: 0n }, { retryable: true }),
      'sold-out',
      'sold-out {"sku":"a","left":"0"}',
      true,
    ],
    [
      refuse('sold-out', { left: new Map([['a', 0]]), missing: new Set(['a']) }),
      'sold-out',
      'sold-out {"left":{"a":0},"missing":["a"]}',
      false,
    ],
  ])('has code, message and whether to retry', (refusal, code, message, retryable) => {
    expect(refusal).toBeInstanceOf(Refusal)
    expect(refusal).toMatchObject({ code, message, retryable })
  })

  test('describes details that JSON cannot represent', () => {
    const refusal = refuse('sold-out', { order })
    const message = "sold-out { order: { sku: 'a', lines: [ [Object] ] } }"
    expect(refusal).toBeInstanceOf(Refusal)
    expect(refusal).toMatchObject({ code: 'sold-out', message, retryable: false })
  })
})

test('a participant with operations is not served without callers outside of tests', async () => {
  vi.stubEnv('NODE_ENV', undefined)
  onTestFinished(() => void vi.unstubAllEnvs())
  const resource = new MemoryStore().resource()
  const payments = defineParticipant({ name: 'payments', resource, operations: { refund() {} } })
  await expect(payments.serve({ servers: [] })).rejects.toThrow('payments has operations but no callers')
})
