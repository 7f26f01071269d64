// Prints who responds to `fetch` after the import, after `joinHttp`, in a transaction, and afterwards.
// `requests.integration.test.ts` runs it with a proxy.
import type { RequestListener } from 'node:http'
import { connect } from '@verdict/client'
import { defineParticipant } from '@verdict/participant'
import { memoryResource, startInProcess } from '@verdict/testing'
import { joinHttp } from '../src/index.ts'

const url = String(process.env['TARGET'])
const get = async (): Promise<string> => (await fetch(url)).text()
const responses = [await get()]
joinHttp({})
joinHttp({ stock: url })
responses.push(await get())
await startInProcess()
const http: RequestListener = (_, response) => response.end('branch')
await defineParticipant({
  name: 'stock',
  resource: memoryResource({}),
  http: { server: http, routes: ['* /*'] },
  callers: ['shop'],
}).serve()
const verdict = await connect({ owner: 'shop' })
responses.push(await verdict.join(get), await get())
process.stdout.write(JSON.stringify(responses), () => process.exit())
