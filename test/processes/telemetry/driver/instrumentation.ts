// All that a service needs for its driver's spans: `node --import ./instrumentation.ts main.ts`.
import { MySQL2Instrumentation } from '@opentelemetry/instrumentation-mysql2'
import { PgInstrumentation } from '@opentelemetry/instrumentation-pg'

const options = process.env['DRIVER_OPTIONS'] ?? '{}'
new PgInstrumentation(JSON.parse(options))
new MySQL2Instrumentation(JSON.parse(options))
