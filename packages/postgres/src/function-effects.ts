import { setConfig } from './statement.ts'

// Clients that use a branch at the same time share its settings and locks. Only the server knows whether the functions that they called change any.

/** SQL: the source of a function. One with a standard SQL body (BEGIN ATOMIC) has only a parsed form. */
const source = (name: string): string =>
  `case when ${name}.prosrc = '' then pg_get_functiondef(${name}.oid) else ${name}.prosrc end`

/**
 * SQL: whether one of these functions changes settings, by `set_config`, or by a SET that begins a statement or a text that it executes.
 * Functions that it calls are included.
 */
export const changesSettings: string = String.raw`
  with recursive called as (
    select oid, proname, ${source('pg_proc')} as source from pg_proc where proname = any($1::text[])
    union
    select next.oid, next.proname, ${source('next')}
    from called, regexp_matches(called.source, '([[:alnum:]_$]+)"?\s*\(', 'g') as name, pg_proc as next
    where next.proname in (name[1], lower(name[1]))
  )
  select exists (
    select from called where proname = '${setConfig}' or source ~* '([;''(]"?|\m(begin|then|else|loop))(\s|--[^\n]*\n)*(re)?set\M'
  ) as found`

/** SQL: whether one of these functions may write or lock rows. PostgreSQL's own volatile functions do neither, except those for advisory locks. */
export const mayWrite: string = `
  select exists (
    select from pg_proc where proname = any($1::text[]) and provolatile = 'v' and (oid >= 16384 and prolang > 13 or proname ~ 'advisory')
  ) as found`
