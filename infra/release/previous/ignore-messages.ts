// Loaded before each test file of the previous release. It lets assertions accept a reworded message, and prints each
// one. Negated assertions stay strict.

import { globSync, readFileSync } from 'node:fs'
import { chai, expect } from 'vitest'
import { isRewording } from './rewording.ts'

const code = globSync('node_modules/verdict/dist/**/*.cjs')
  .map((file) => readFileSync(file, 'utf8').replaceAll(/^\s*(?:\/\/|\/?\*).*$/gm, ''))
  .join('\n')
const previousCode = readFileSync('previous-code.txt', 'utf8')

function accepts(received: unknown, expected: unknown): boolean {
  const isAccepted = received !== expected && isRewording(received, expected, code, previousCode)
  if (isAccepted) process.stdout.write(`Reworded: ${String(expected)}\n     now: ${String(received)}\n`)
  return isAccepted
}

expect.addEqualityTesters([(received: unknown, expected: unknown) => accepts(received, expected) || undefined])

for (const name of ['toBe', 'toContain', 'toMatch', 'toThrow', 'toThrowError']) {
  chai.Assertion.overwriteMethod(
    name,
    (original: (expected: unknown) => unknown) =>
      function (this: object, expected: unknown): unknown {
        try {
          return original.call(this, expected)
        } catch (error) {
          if (chai.util.flag(this, 'negate') || !accepts(Object(error).actual, expected)) throw error
          return undefined
        }
      },
  )
}

interface TextMatcher {
  readonly inverse: boolean
  readonly sample: unknown
  asymmetricMatch: (this: TextMatcher, received: unknown) => boolean
}

for (const matcher of [expect.stringContaining(''), expect.stringMatching('')]) {
  const prototype = Object.getPrototypeOf(matcher) as TextMatcher
  const original = prototype.asymmetricMatch
  prototype.asymmetricMatch = function (received) {
    return original.call(this, received) || (!this.inverse && accepts(received, this.sample))
  }
}
