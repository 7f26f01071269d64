import type { StoreCondition } from '@verdict/protocol'
import { type ErrorMeanings, isStoreError } from './store-error.ts'

/**
 * Examines a server for an operator. One that does not reply is a finding, too.
 * @param open opens a session for this alone: those of branches cannot be opened while the server is weak
 */
export async function examineOn<Connection extends { end(): Promise<void> }>(
  open: () => Promise<Connection>,
  examine: (connection: Connection) => Promise<StoreCondition>,
  reasonOf: ErrorMeanings['reasonOf'],
): Promise<StoreCondition> {
  let connection: Connection | undefined
  try {
    connection = await open()
    return await examine(connection)
  } catch (error) {
    if (!isStoreError(error)) throw error
    const cure = 'Check that the server is running and that the service can reach it.'
    return { findings: [{ severity: 'error', what: reasonOf(error).message, cure }] }
  } finally {
    await connection?.end()
  }
}
