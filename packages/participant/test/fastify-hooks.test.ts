import { channel } from 'node:diagnostics_channel'
import { expect, test } from 'vitest'
import '../src/http/fastify.ts'

test.each([
  ['3.29.5', false],
  ['4.15.0', false],
  ['4.16.0', true],
  ['5.0.0', true],
])('Fastify %s gets the hook preClose only if it can start with it', (version, hasHook) => {
  const hooks: string[] = []
  const fastify = { server: {}, version, addHook: (name: string) => hooks.push(name) }
  channel('fastify.initialization').publish({ fastify })
  expect(hooks.includes('preClose')).toBe(hasHook)
})
