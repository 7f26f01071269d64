// The owner's branch of an attempt can fail without the client of its transaction knowing that.
import { refuse } from 'verdict'
import { afterAll, expect, test } from 'vitest'
import { type Service, Stage } from './stage.ts'
import { onPostgres } from './stores.ts'

const end = new AsyncDisposableStack()
afterAll(() => end.disposeAsync())
const stage = await Stage.start(end, await onPostgres(end), { settings: { lockTimeoutMs: 1_000 } })

test.each<[string, (error: unknown) => unknown]>([
  ['lets the error through', (error) => error],
  ['turns the error into a refusal', () => refuse('unpaid')],
])('a deferred call is retried if its wait for an earlier commit times out, and it %s (R43)', async (_, convert) => {
  const gate = (): PromiseWithResolvers<void> => Promise.withResolvers()
  const [isRunning, isDecided, mayApply] = [gate(), gate(), gate()]
  const job = await stage.defer(async (name, { on }) => {
    isRunning.resolve()
    await isDecided.promise
    await on<Service>('ledger').run(stage.step(name, () => stage.ledger.add(name)))
    try {
      await stage.store.get(name)
    } catch (error) {
      throw convert(error)
    } finally {
      mayApply.resolve()
    }
  })
  await isRunning.promise
  const { resource } = stage.store
  const finish = resource.finish.bind(resource)
  resource.finish = (...call) => mayApply.promise.then(() => finish(...call))
  await stage.shop.transaction(async (tx) => {
    await tx.on('market').run(stage.step('other', (name) => stage.store.add(name).then(() => undefined)))
    await tx.on('ledger').run(stage.step('other', (name) => stage.ledger.add(name)))
  })
  isDecided.resolve()
  expect(await stage.ending(job)).toEqual({ state: 'done', runs: 2, market: 1, ledger: 1 })
})
