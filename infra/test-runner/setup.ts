import { whyNoNatsServer } from '../servers/nats.ts'
import { postgresPrograms } from '../servers/postgres.ts'
import { compiledSources } from '../servers/process.ts'

/**
 * Fetches the servers that tests start, before the first test, so that no test's time limit pays for a download. What cannot be had is said here in
 * one sentence: without the real NATS server the small broker takes its place, and tests that need the real one are skipped with the same
 * sentence; without PostgreSQL those that need it fail with it.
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
