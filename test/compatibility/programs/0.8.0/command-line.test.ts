import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { freePorts, startVerdictServer, temporaryFolder, verdict, whyNoNatsServer } from '../surroundings.ts'

test('group permissions --server-login accepts several groups', async () => {
  const { code, out, err } = await verdict(['group', 'permissions', '--server-login', 'east,west'])
  expect(code, err).toBe(0)
  for (const group of ['east', 'west']) expect(out).toContain(`.${group}.`)
})

test.skipIf(whyNoNatsServer() !== undefined)('server --retention-minutes applies to a new group', async () => {
  using folder = temporaryFolder()
  const data = join(folder.path, 'data')
  const port = await freePorts()
  const environment = { VERDICT_SECRET: (await verdict(['secret'])).out.trim(), VERDICT_PEERS: `a=127.0.0.1:${port}` }
  const addresses = ['--listen', '127.0.0.1', '--http-host', '127.0.0.1', '--http-port', String(port + 2)]
  const args = ['--name', 'a', '--data', data, '--retention-minutes', '10', ...addresses]
  await (await startVerdictServer(args, environment)).stop('SIGTERM')
  expect(JSON.parse(readFileSync(join(data, 'manifest.json'), 'utf8'))).toMatchObject({ keptEpochs: 60 })
})
