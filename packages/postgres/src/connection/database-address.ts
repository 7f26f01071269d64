import { endpointsOf as endpointsAt } from '@verdict/sql'
import type pg from 'pg'

/** The names of a client's server and database. */
export function endpointsOf({ host, port, database, connection }: pg.Client): readonly string[] {
  return endpointsAt({ host, port, database, stream: connection.stream })
}
