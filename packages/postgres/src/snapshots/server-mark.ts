/**
 * SQL: distinguishes running servers, including physical copies of one another. The name of an exported snapshot is
 * unique only within one server.
 */
export const serverMark = 'extract(epoch from pg_postmaster_start_time())::text'
