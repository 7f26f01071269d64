// Loaded before a service of the quickstart: starts an SDK with the usual instrumentations.
import { createRequire } from 'node:module'
import { HttpInstrumentation } from '@opentelemetry/instrumentation-http'
import { PgInstrumentation } from '@opentelemetry/instrumentation-pg'
import { UndiciInstrumentation } from '@opentelemetry/instrumentation-undici'
import { startNodeSdk } from '@opentelemetry/sdk-node'

// Adds the route to the name of a server's span, as the instrumentation of Express would.
const http = new HttpInstrumentation({
  requestHook(span, request) {
    if ('url' in request) span.updateName(`${request.method} ${request.url}`)
  },
})
startNodeSdk({ instrumentations: [http, new UndiciInstrumentation(), new PgInstrumentation()] })
// The instrumentations patch a module when it is required.
for (const name of ['node:http', 'pg']) createRequire(import.meta.url)(name)
