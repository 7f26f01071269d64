import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { beforeAll, expect, test } from 'vitest'
import { startOptions } from '../../../infra/servers/process.ts'
import { picture, type Seen } from './picture.ts'

let emitted: { readonly spans: readonly Seen[]; readonly client: readonly object[]; readonly server: readonly object[] }
beforeAll(async () => {
  const program = join(import.meta.dirname, 'http-chain.ts')
  emitted = JSON.parse((await promisify(execFile)(process.execPath, [...startOptions, program])).stdout)
})

test('a chain of HTTP requests is one trace with the instrumentations of http and undici', () => {
  const spans = emitted.spans.filter(({ scope }) => scope !== '@verdict/raft') // a write to the log has its own trace
  expect(new Set(spans.map(({ traceId }) => traceId)).size).toBe(1)
  const requests = spans.filter(({ name }) => /transaction|\(http\)|POST|PUT/.test(name))
  const seen = picture(requests).replaceAll(/ {2}mode=.*| {2}· .*|@opentelemetry\/instrumentation-/g, '')
  expect(seen).toBe(`trace 1
└─ transaction  INTERNAL of client
   ├─ POST  CLIENT of undici
   │  └─ POST  SERVER of http
   │     └─ PUT  CLIENT of http
   │        ├─ ledger/(http)  CLIENT of client
   │        │  └─ ledger/(http)  SERVER of participant  caller=stock
   │        └─ PUT  SERVER of http
   └─ stock/(http)  CLIENT of client
      └─ stock/(http)  SERVER of participant
`)
})

test('the spans and metrics of a request name its participant at both ends, but not its path, query or headers', () => {
  const { spans, client, server } = emitted
  const methods = ['stock/(http)', 'ledger/(http)'].map((name) => ({
    'rpc.system.name': 'verdict',
    'rpc.method': name,
  }))
  expect(client).toEqual(expect.arrayContaining(methods))
  expect(server).toEqual(expect.arrayContaining(methods))
  const own = spans.filter(({ scope }) => scope.startsWith('@verdict/'))
  expect(JSON.stringify([own, client, server])).not.toMatch(/secret|\/4711/)
})
