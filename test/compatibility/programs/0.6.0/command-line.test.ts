import { join } from 'node:path'
import type { GroupStatus } from 'verdict/cli'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import {
  type Environment,
  freePorts,
  startVerdictServer,
  temporaryFolder,
  verdict,
  whyNoNatsServer,
} from '../surroundings.ts'

describe.skipIf(whyNoNatsServer() !== undefined)('one server without backups', () => {
  const running = new AsyncDisposableStack()
  let operator: Environment

  beforeAll(async () => {
    const data = join(running.use(temporaryFolder()).path, 'data')
    const port = await freePorts()
    const environment = { VERDICT_SECRET: (await verdict(['secret'])).out.trim(), VERDICT_PEERS: `a=127.0.0.1:${port}` }
    const addresses = ['--listen', '127.0.0.1', '--http-host', '127.0.0.1', '--http-port', String(port + 2)]
    const server = await startVerdictServer(['--name', 'a', '--data', data, ...addresses], environment)
    running.defer(async () => expect(await server.stop('SIGTERM')).toBe(0))
    operator = { VERDICT_NATS_URL: (await verdict(['token', 'alice', '--role', 'operator'], environment)).out.trim() }
  })
  afterAll(() => running.disposeAsync())

  test('status reports the failures that the group survives, and the state of the backups', async () => {
    await expect
      .poll(async () => JSON.parse((await verdict(['status', '--json'], operator)).out))
      .toMatchObject({
        tolerance: { failures: 0, planned: 0 },
        backups: [{ server: 'a', ageMs: null, state: 'off' }],
      } satisfies Partial<GroupStatus>)
  })

  test('doctor --fail-on aborts passes if nothing has aborted', async () => {
    await expect.poll(() => verdict(['doctor', '--fail-on', 'aborts'], operator)).toMatchObject({ code: 0 })
  })

  test('doctor --fail-on notices fails exactly if there is a notice', async () => {
    await expect
      .poll(async () => {
        const { code, out } = await verdict(['doctor', '--fail-on', 'notices', '--json'], operator)
        return code === (JSON.parse(out).notices?.length > 0 ? 1 : 0)
      })
      .toBe(true)
  })
})
