import { afterEach, beforeEach, expect, test } from 'vitest'
import { collectWarnings, type Warnings } from '../../../infra/test-runner/warnings.ts'
import { defineParticipant } from '../src/index.ts'
import type { Refusals } from '../src/operations.ts'
import { MemoryStore } from './memory-store.ts'

let warn: Warnings
let participants = 0

beforeEach(() => {
  warn = collectWarnings()
})

afterEach(() => warn.mockRestore())

const renamed = <T extends object>(name: string, type: T): T => Object.defineProperty(type, 'name', { value: name })

/** Defines a participant, and returns a function that gives the code with which the participant refuses an error. */
function define(refusals: Refusals): (error: Error) => Promise<unknown> {
  const fail = (error: Error) => Promise.reject(error)
  const resource = new MemoryStore().resource()
  const { operations } = defineParticipant({ name: `shop-${participants++}`, resource, refusals, operations: { fail } })
  return (error) => Promise.resolve(operations.fail.run(error, {} as never)).catch(({ code }) => code)
}

const warning = (code: string) => [
  expect.stringMatching(new RegExp(`the code "${code.replace('$', '\\$')}".*refusals: { 'sold-out': SoldOut }`)),
  { code: 'VERDICT_MINIFIED_REFUSAL' },
]

test.each(['e', 'cp', 'Xte', '', '_SoldOut', 'SoldOut2', 'SoldOut$1', 'errors_SoldOut'])(
  'a class that a build has renamed to "%s" causes one warning, at the definition',
  async (name) => {
    const SoldOut = renamed(name, class extends Error {})
    const codeOf = define([SoldOut])
    expect(warn.mock.calls).toEqual([warning(name || 'Error')])
    expect(await codeOf(new SoldOut())).toBe(name || 'Error')
    expect(warn).toHaveBeenCalledOnce()
  },
)

test('a renamed subclass that copies its name into the error causes a warning at its first refusal', async () => {
  class HttpException extends Error {
    override name = this.constructor.name
  }
  const SoldOut = renamed('cp', class extends HttpException {})
  const codeOf = define(HttpException)
  expect(warn).not.toHaveBeenCalled()
  expect(await codeOf(new SoldOut())).toBe('cp')
  expect(warn.mock.calls).toEqual([warning('cp')])
})

test('a code that does not depend on the name of a class causes no warning', async () => {
  class WithCode extends Error {
    readonly code = 'e1'
  }
  class WithName extends Error {
    override name = 'SoldOut'
  }
  class Listed extends Error {}
  const codeOf = define([renamed('a', WithCode), renamed('b', WithName)])
  expect([await codeOf(new WithCode()), await codeOf(new WithName())]).toEqual(['e1', 'SoldOut'])
  expect(await define({ 'sold-out': renamed('c', Listed) })(new Listed())).toBe('sold-out')
  expect(warn).not.toHaveBeenCalled()
})

test.each(['SoldOut', 'Gone', 'Http404', 'ConflictV2'])(
  'the ordinary class name %s causes no warning',
  async (name) => {
    const Refused = renamed(name, class extends Error {})
    expect(await define(Refused)(new Refused())).toBe(name)
    expect(warn).not.toHaveBeenCalled()
  },
)
