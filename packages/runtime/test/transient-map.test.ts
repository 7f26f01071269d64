import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { TransientMap } from '../src/transient-map.ts'

const keys = fc.constantFrom<unknown>('a', 'b', 1, 2, null, undefined, {}, {}, Promise.resolve())
const steps = fc.array(fc.tuple(fc.constantFrom('set', 'delete', 'next'), keys, fc.nat(3)), { size: 'large' })

test('a TransientMap behaves like a Map, also if it changes during an iteration', async () => {
  await fc.assert(
    fc.property(steps, (sequence) => {
      const [map, model] = [new TransientMap<unknown, number>(), new Map<unknown, number>()]
      const [entries, modelEntries] = [map[Symbol.iterator](), model.entries()]
      for (const [step, key, value] of sequence) {
        if (step === 'set') for (const one of [map, model]) one.set(key, value)
        else if (step === 'delete') expect(map.delete(key)).toBe(model.delete(key))
        else expect(entries.next()).toEqual(modelEntries.next())
        expect([map.size, map.has(key), map.get(key)]).toEqual([model.size, model.has(key), model.get(key)])
      }
      expect([...map.keys()].every((key, at) => key === [...model.keys()][at])).toBe(true)
      expect([...map.values()]).toEqual([...model.values()])
    }),
  )
})
