import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { operationScope } from '@verdict/context'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { OperationRun } from '../src/context/operation-run.ts'
import { SessionWork } from '../src/context/session-work.ts'
import { id, idOf } from './names.ts'

const unhandled: unknown[] = []
const note = (reason: unknown): void => void unhandled.push(reason)
beforeEach(() => void process.on('unhandledRejection', note))
afterEach(() => {
  process.off('unhandledRejection', note)
  expect(unhandled.splice(0)).toEqual([])
})

const late: Error[] = []
afterEach(() => void late.splice(0))

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

/** Runs an operation as the participant does: its value, or why it is refused. */
async function run(operation: () => unknown, of = id): Promise<unknown> {
  const scope = new OperationRun({ participant: 'payments', operation: 'debit', id: of }, (error) => late.push(error))
  try {
    const value = await operationScope.run(scope, async () => operation())
    scope.returned()
    return value
  } catch (error) {
    return error instanceof Error ? error.message : error
  } finally {
    scope.ended()
  }
}

test('an awaited request does not refuse the branch', async () => {
  const work = new SessionWork(id)
  expect(await run(() => work.ask('a read', async () => 'value'))).toBe('value')
  expect(work.left).toBeUndefined()
})

test('an operation that returns while a request has no reply is refused, and so is its branch', async () => {
  const work = new SessionWork(id)
  const { promise, reject } = Promise.withResolvers<void>()
  expect(await run(() => void work.ask('update account', () => promise))).toMatch(
    /update account was still running\. Await every query/,
  )
  reject(new Error('the connection was ended'))
  await turn()
  expect(work.left).toMatchObject({ code: 'operation-failed', retryable: false })
})

test('a failure that was not awaited refuses the branch, and a caught one does not', async () => {
  const fail = async (): Promise<never> => {
    throw new Error('no such row')
  }
  const [careless, careful] = [new SessionWork(id), new SessionWork(id)]
  const forget = async (): Promise<void> => {
    void careless.ask('a put', fail)
    await turn()
  }
  expect(await run(forget)).toMatch(/a put had failed without being awaited/)
  expect(careless.left).toBeDefined()
  const catching = async (): Promise<string> => {
    const first = careful.ask('a put', fail)
    await turn()
    return first.catch(() => 'another key')
  }
  expect(await run(catching)).toBe('another key')
  expect(careful.left).toBeUndefined()
})

test('code that runs on after its operation returned is rejected, and writes nothing', async () => {
  const work = new SessionWork(id)
  const written: string[] = []
  const put = (key: string): Promise<void> => work.ask(`a put of ${key}`, async () => void written.push(key))
  const writeTwice = async (key: string): Promise<void> => {
    await turn()
    await put(key)
    await put(`${key} again`)
  }
  const failures: unknown[] = []
  const forEach = (): void =>
    ['a', 'b'].forEach((key) => void writeTwice(key).catch((error: unknown) => failures.push(error)))
  expect(await run(forEach)).toBeUndefined() // nothing was begun yet
  await expect.poll(() => failures.length).toBe(2)
  expect(written).toEqual([])
  expect(work.left?.message).toMatch(/a put of a was requested afterwards|was still running/)
  expect(late.map(({ message }) => message)).toEqual([
    expect.stringContaining('a put of a was requested afterwards and was not run'),
    expect.stringContaining('a put of b was requested afterwards and was not run'),
  ])
  expect(failures).toEqual(late)
})

test('a query that an operation left behind rejects: the mutex that it held is free again', async () => {
  const work = new SessionWork(id)
  const answers = [Promise.withResolvers<string>(), Promise.withResolvers<string>()]
  const became: unknown[] = []
  const hurry = (): string => {
    for (const { promise } of answers)
      void work.ask('a read', () => promise).then(undefined, (error) => became.push(error))
    return 'the price of yesterday'
  }
  expect(await run(hurry)).toMatch(/a read was still running/)
  answers[0]?.resolve('the price of today')
  answers[1]?.reject(new Error('the connection was ended'))
  await turn()
  expect(became).toEqual([
    expect.objectContaining({ code: 'unawaited-work' }),
    expect.objectContaining({ message: 'the connection was ended' }),
  ])
  expect(work.left?.message).toMatch(/a read was still running/)
})

test('code that retries without end after its operation returned lets other code run', async () => {
  const work = new SessionWork(id)
  let isOver = false
  const stubborn = async (): Promise<void> => {
    await turn()
    while (!isOver) await work.ask('a read', async () => 'value').catch(() => undefined)
  }
  await run(() => void stubborn())
  await turn()
  await turn()
  isOver = true
})

test('work that an operation left behind does not end the process; a failure of other code does', () => {
  const program = join(import.meta.dirname, 'forgotten-await.ts')
  const start = (others: string) =>
    spawnSync(process.execPath, ['--conditions=@verdict/source', program, others], { encoding: 'utf8' })
  const alone = start('alone')
  expect(alone.stdout).toMatch(/a put of a was still running.*a ends.*b ends.*c ends.*The process goes on/s)
  expect(alone.status).toBe(0)
  const together = start('with another failure')
  expect(together.stderr).toContain('This one is not of the operation.')
  expect(together.stdout).not.toContain('The process goes on')
  expect(together.status).toBe(1)
})

test('an operation that threw gets the results that it still waits for, and can free what it holds elsewhere', async () => {
  const work = new SessionWork(id)
  const { promise, reject } = Promise.withResolvers<void>()
  let isFree = false
  const throwing = (): Promise<unknown> =>
    Promise.all([
      Promise.reject(new Error('out of stock')),
      work
        .ask('a put', () => promise)
        .finally(() => {
          isFree = true
        }),
    ])
  expect(await run(throwing)).toBe('out of stock')
  reject(new Error('the branch has ended'))
  await turn()
  expect(isFree).toBe(true)
})

test('a queue that another transaction started does not drop work', async () => {
  const queue = Promise.withResolvers<void>()
  const work = new SessionWork(id)
  const { promise: answer, resolve } = Promise.withResolvers<string>()
  await run(() => void queue.promise.then(() => resolve(work.ask('a read', async () => 'value'))), idOf(2))
  queue.resolve()
  expect(await answer).toBe('value')
})

test('an operation gets nothing from the session of another transaction, and fails if it tries', async () => {
  const work = new SessionWork(id)
  let isDone = false
  const stray = async (): Promise<void> => {
    await work.ask('a put', async () => (isDone = true)).catch(() => undefined)
  }
  expect(await run(stray, idOf(2))).toMatch(
    /payments\.debit requested a put through a session which belongs to another transaction/,
  )
  expect(isDone).toBe(false)
  expect(work.left).toBeUndefined()
})

test('a request without a running operation of the transaction is not run, and the branch is refused', async () => {
  const work = new SessionWork(id)
  const put = (): Promise<string> => work.ask('a put', async () => 'done')
  expect(await run(put)).toBe('done')
  await expect(put()).rejects.toMatchObject({
    code: 'no-session',
    message: expect.stringContaining('no running operation'),
  })
  expect(work.left?.message).toMatch(/a put had failed without being awaited/)
})

test('a callback that has lost its asynchronous context still works for its operation', async () => {
  const work = new SessionWork(id)
  const put = (): Promise<string> => work.ask('a put', async () => 'done')
  await run(put)
  expect(await run(() => operationScope.exit(put))).toBe('done')
  expect(work.left).toBeUndefined()
})
