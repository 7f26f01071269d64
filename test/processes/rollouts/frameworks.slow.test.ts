import { test } from 'vitest'
import { checkReleases, checkRestartInOutage } from './deployment.ts'

test.each(['Fastify', 'NestJS'] as const)(
  '%s: a slow start, a preview, a shutdown and a lost database leave the calls to a working instance',
  checkReleases,
)

test.each(['Express', 'Fastify', 'NestJS'] as const)(
  '%s: services that restart during an outage answer other routes, and resume their transactions',
  checkRestartInOutage,
)
