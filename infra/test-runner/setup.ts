import { whyNoNatsServer } from '../servers/nats.ts'
import { postgresPrograms } from '../servers/postgres.ts'
import { compiledSources } from '../servers/process.ts'

/**
 * Downloads the servers before the first test, so that a download does not count against a test's timeout. Without
 * nats-server, the small broker replaces it, and tests that need the real one are skipped. Without PostgreSQL, the
 * tests that need it fail. Both cases are reported here.
 */
export default function setup(): void {
  process.env['NODE_COMPILE_CACHE'] ??= compiledSources
  if (!process.env['NATS_URL']) whyNoNatsServer()
  try {
    postgresPrograms()
  } catch (error) {
    console.error(`setup: ${error instanceof Error ? error.message : String(error)}`)
  }
}
