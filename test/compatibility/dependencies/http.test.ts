/**
 * Runs requests in transactions with old and new versions of the HTTP clients and frameworks, also on the oldest Node.
 */
import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { type Certificates, makeCertificates } from '../../../infra/servers/nats-keys.ts'
import manifest from '../../../package.json' with { type: 'json' }
import { newProject, packVerdict } from '../../processes/install/new-project.ts'

vi.setConfig({ testTimeout: 600_000, hookTimeout: 600_000 }) // each installs many packages

const nodePackage = `node-${process.platform === 'darwin' ? 'bin-darwin' : process.platform}-${process.arch}`
const oldestNode = `${manifest.engines.node.replace('>=', '')}.0`

const oldest = ['axios@1.6.0', 'express@4.18.0', 'fastify@4.10.0']
const newest = ['axios@1', 'express@5', 'fastify@5']

let user: ReturnType<typeof newProject>
let certificates: Certificates

const install = (...packages: string[]) => user.run('npm', 'install', '--no-audit', '--no-fund', ...packages)

beforeAll(async () => {
  using packed = packVerdict()
  user = newProject()
  for (const file of ['http-services.cjs', 'late-reader.cjs', 'discarded-body.cjs'])
    copyFileSync(join(import.meta.dirname, file), user.path(file))
  copyFileSync(packed.tarball, user.path('verdict.tgz'))
  certificates = makeCertificates(user.path('.'), 'IP:127.0.0.1')
  await install('./verdict.tgz', 'compression', `${nodePackage}@${oldestNode}`)
})

afterAll(() => user[Symbol.dispose](), 120_000) // thousands of files

const each = (names: readonly string[], value: unknown) => Object.fromEntries(names.map((name) => [name, value]))
const joined = ['fetch', 'undici.fetch', 'undici.request', 'joinDispatcher', 'axios', 'node:http']
const unjoined = ['agent', 'dispatcher', 'undici with HTTP/2', 'node:http2']

describe.each([
  ['undici@6.19.0', oldest],
  ['undici@7.0.0', oldest],
  ['undici@8.0.1', oldest], // 8.0.0 does not share its global dispatcher with fetch, whose requests are then refused
  ['undici@6', newest],
  ['undici@7', newest],
  ['undici@8', newest],
])('with %s and %j', (undici, others) => {
  beforeAll(() => install(undici, ...others).then(() => undefined))

  const nodes = ['current', 'oldest']
  const orders = ['undici-first', 'fetch-first']

  test.each(nodes.flatMap((node) => orders.map((order) => [node, order])))(
    'a request takes part or is refused, on the %s Node, %s',
    async (node, order) => {
      const program = node === 'oldest' ? user.path(`node_modules/${nodePackage}/bin/node`) : process.execPath
      const { ca, server } = certificates
      const args = [program, 'http-services.cjs', server.cert, server.key, order]
      expect(JSON.parse(await user.run('env', `NODE_EXTRA_CA_CERTS=${ca}`, ...args))).toEqual({
        early: 'not ready',
        takesPart: each(joined, ['done', 'http-409', 'done', 'http-409']),
        refused: each(unjoined, Array(2).fill('would have used the network')),
        written: [joined.length, joined.length],
        arrived: 2 * unjoined.length + joined.length, // the requests outside of transactions
      })
    },
  )
})

// These versions fail an assertion, which ends the process, if a socket ends while they have paused its response.
test.each(['6.27.0', '7.26.0', '7.28.0', '7.29.1'])(
  'a large response that is read late arrives completely with undici %s',
  async (version) => {
    await install(`undici@${version}`)
    const lengths = [20_000, 100_000, 400_000]
    const printed = await user.run(process.execPath, 'late-reader.cjs', ...lengths.map(String))
    expect(JSON.parse(printed)).toEqual({ fetch: lengths, 'undici.fetch': lengths, 'undici.request': lengths })
  },
)

test.each(['6.27.0', '7.29.1', '8.0.1'])(
  'a large response that is discarded does not block the process with undici %s',
  async (version) => {
    await install(`undici@${version}`)
    const printed = await user.run(process.execPath, 'discarded-body.cjs')
    expect(JSON.parse(printed)).toEqual({ committed: ['cancel', 'signal', 'destroy', 'dump'], endless: [] })
  },
)
