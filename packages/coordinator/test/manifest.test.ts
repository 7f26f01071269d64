import { makeIncarnation } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { newestFormat } from '../src/core/machine/format.ts'
import { groupIdOf, ManifestError, makeManifest, parseManifest } from '../src/manifest.ts'

const random = { bytes: (length: number): Uint8Array => new Uint8Array(length).fill(7), fraction: () => 0 }
const replicas = ['r1', 'r2', 'r3']

test('a manifest reads back from its JSON', () => {
  const manifest = makeManifest('main', replicas, random)
  expect(parseManifest(JSON.stringify(manifest))).toEqual(manifest)
  expect(groupIdOf(manifest)).toBe(`main_${manifest.incarnation}`)
})

test('a group that is made again under its old name is another group (R15)', () => {
  const other = { ...random, bytes: (length: number): Uint8Array => new Uint8Array(length).fill(8) }
  expect(groupIdOf(makeManifest('main', replicas, random))).not.toBe(groupIdOf(makeManifest('main', replicas, other)))
})

test('a real group never gets the id of a test group', () => {
  const bytes = (): Uint8Array => Uint8Array.of(0x99, 0x25, 0x30, 0, 0, 0, 0, 0)
  expect(makeIncarnation(bytes())).toMatch(/^test/)
  expect(makeManifest('main', replicas, { ...random, bytes }).incarnation).not.toMatch(/^test/)
})

test('a group retains settled transactions for an hour, unless its manifest sets another time (R11)', () => {
  expect(makeManifest('main', replicas, random).keptEpochs).toBe(360)
  const shorter = makeManifest('main', replicas, random, 3)
  expect(parseManifest(JSON.stringify(shorter)).keptEpochs).toBe(3)
  const { keptEpochs: _, ...older } = shorter
  expect(parseManifest(JSON.stringify(older)).keptEpochs).toBe(360)
})

test('a new group has the newest format, and a manifest without a format, as from 0.1.0, means the first', () => {
  const created = makeManifest('main', replicas, random)
  expect(created.format).toBe(newestFormat)
  const { format: _, ...older } = created
  expect(parseManifest(JSON.stringify(older))).toEqual(older)
})

describe('a manifest is refused, with a remedy, for', () => {
  test.each([
    ['a name of other characters', 'Main', replicas],
    ['a name that is too long', 'a'.repeat(15), replicas],
    ['no replica', 'main', []],
    ['an even number of replicas', 'main', ['r1', 'r2']],
    ['nine replicas', 'main', Array.from({ length: 9 }, (_, number) => `r${number}`)],
    ['a replica twice', 'main', ['r1', 'r1', 'r2']],
    ['a replica that is no subject token', 'main', ['r.1']],
  ])('%s', (_, name, ids) => {
    expect(() => makeManifest(name, ids, random)).toThrow(ManifestError)
  })

  test.each([2, 0, -1, 1.5, Number.NaN, 2 ** 30 + 1])('a retention of %s epochs', (keptEpochs) => {
    expect(() => makeManifest('main', replicas, random, keptEpochs)).toThrow(ManifestError)
  })

  const good = makeManifest('main', replicas, random)
  test.each([
    ['text that is not JSON', '{'],
    ['another version', JSON.stringify({ ...good, version: 2 })],
    ['a format that never was', JSON.stringify({ ...good, format: 0 })],
    ['an unknown field', JSON.stringify({ ...good, witness: 'r4' })],
    ['a broken incarnation', JSON.stringify({ ...good, incarnation: 'short' })],
    ['no object', 'null'],
  ])('%s', (_, text) => {
    expect(() => parseManifest(text)).toThrow(ManifestError)
  })
})

test('the error for a manifest of a later version names the program to start, and none of its fields', () => {
  const later = JSON.stringify({ ...makeManifest('main', replicas, random), version: 2, replicas: 'elsewhere' })
  expect(() => parseManifest(later)).toThrow(
    "The group's manifest is of version 2, but this program reads version 1. Start the newer release here.",
  )
})
