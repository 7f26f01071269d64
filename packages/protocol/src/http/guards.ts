import { sharedValue } from '../context/copies.ts'
import { guardHttp2Requests } from './guard-http2.ts'
import { guardNodeRequests } from './guard-node-http.ts'
import { guardUndiciRequests } from './guard-undici.ts'

const guards = sharedValue('HTTP guards', () => ({ areInstalled: false }))

/** From now on, stops the requests that must not use the network. It needs no library, because a strict transaction may reach any participant (rule H9). */
export function guardRequests(): void {
  if (guards.areInstalled) return
  guards.areInstalled = true
  guardNodeRequests()
  guardHttp2Requests()
  guardUndiciRequests()
}
