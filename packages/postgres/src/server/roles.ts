// PostgreSQL lets only the role that prepared a transaction end it, and superusers (`LockGXact`). What counts is the
// current role of the session. A member of the preparing role has to take that role by SET ROLE first.

/** SQL: whether the session may take a role. From PostgreSQL 16 on a membership may lack that right. */
export function mayTake(role: string): string {
  return `pg_has_role(session_user, ${role}, case when current_setting('server_version_num')::int < 160000 then 'member' else 'set' end)`
}

/** SQL: the owner of a transaction in `pg_prepared_xacts`. Empty for a role that was dropped. */
export const preparedBy = `coalesce(owner::text, '')`

/** Quotes a role's name for SQL. */
export function quoted(role: string): string {
  return `"${role.replaceAll('"', '""')}"`
}

/** What is wrong with a role that may not end branches of another one, and advice. */
export function notTheOwner(role: string, owner: string): { readonly what: string; readonly cure: string } {
  const [found, remedy] =
    owner === ''
      ? [
          'a role that was dropped',
          `Only a superuser can finish them. Run ALTER ROLE ${quoted(role)} SUPERUSER, and revoke that once they are finished.`,
        ]
      : [`the role ${owner}`, `Run GRANT ${quoted(owner)} TO ${quoted(role)}, or connect as ${owner}.`]
  return {
    what: `Branches of this participant were prepared by ${found}, and ${role} may not end them.`,
    cure: `${remedy} Verdict then finishes them. Do not finish them by hand, because that may undo half of a transaction.`,
  }
}
