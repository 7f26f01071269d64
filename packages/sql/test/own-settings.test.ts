import { expect, test } from 'vitest'
import { maxChanges, OwnSettings } from '../src/clients/own-settings.ts'

const [first, second] = [{}, {}]

test('the memory for changes is bounded, and a foreign change is not forgotten', () => {
  const settings = new OwnSettings()
  const changeOften = (): void => {
    for (let constant = 0; constant < 5 * maxChanges; constant += 1) settings.note(first, { constant })
  }
  changeOften()
  expect(settings.areOwn(first)).toBe(true)
  settings.note(undefined, {})
  changeOften()
  expect(settings.areOwn(first)).toBe(false)
  expect(settings.size).toBeLessThanOrEqual(maxChanges)
  settings.leave(first)
  expect(settings.size).toBe(0)
})

test('any number of clients may repeat the hook of a client that stays in use', () => {
  const settings = new OwnSettings()
  for (const client of [first, ...Array.from({ length: 2 * maxChanges }, () => ({}))]) {
    settings.note(client, { constant: 'reset', isReset: true })
    for (const name of ['tenant', 'role']) settings.note(client, { constant: [name] })
    expect([settings.areOwn(first), settings.areOwn(client)]).toEqual([true, true])
    if (client !== first) settings.leave(client)
  }
})

test('the same changes in another order are foreign', () => {
  const settings = new OwnSettings()
  for (const constant of ['ann', 'bob']) settings.note(first, { constant })
  for (const constant of ['bob', 'ann']) settings.note(second, { constant })
  expect([settings.areOwn(first), settings.areOwn(second)]).toEqual([false, true])
})
