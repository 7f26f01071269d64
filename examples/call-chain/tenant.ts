// The tenant middleware of all three services. It makes the header X-Tenant available to all code that a request runs.
import { AsyncLocalStorage } from 'node:async_hooks'
import type { IncomingMessage } from 'node:http'

const storage = new AsyncLocalStorage<string>()

export function tenantMiddleware(request: Pick<IncomingMessage, 'headers'>, _response: unknown, next: () => void) {
  storage.run(String(request.headers['x-tenant'] ?? ''), next)
}

export function currentTenant(): string {
  const tenant = storage.getStore()
  if (!tenant) throw Object.assign(new Error('The request has no tenant.'), { status: 400, statusCode: 400 })
  return tenant
}
