// PostgreSQL keeps versions of rows, but finds a table's name, file and partitions in the latest catalog. After
// TRUNCATE, a rewrite or a swap, an older read view therefore reads wrong rows without an error. A query on the
// catalog's tables shows them as of the snapshot, and the catalog's functions show them as they are now. The queries
// here compare the two.

/** SQL: the current schema, name and, for a column, column name. It is null if the relation was dropped. */
function currentNames(relation: string, column = '0'): string {
  return `(pg_identify_object_as_address('pg_class'::regclass, ${relation}, ${column})).object_names`
}

/**
 * SQL: whether a row of the catalog was changed or deleted after the snapshot. `xmax` has 32 bits, so the nearest id
 * with these bits is looked up.
 */
function isOutdated(row: string): string {
  const near = 'pg_snapshot_xmax(pg_current_snapshot())::text::bigint'
  const id = `${near} + ((${row}.xmax::text::bigint - ${near} + 2147483648) & 4294967295) - 2147483648`
  return `case when ${row}.xmax <> '0' then pg_xact_status((${id})::text::xid8) = 'committed' end`
}

/**
 * SQL: whether the table had a default partition that may have rows in the snapshot. Vacuum cannot shrink a file with
 * such rows, but TRUNCATE replaces it.
 */
function hasFilledDefault(table: string): string {
  return `exists (select from pg_partitioned_table join pg_class as rest on rest.oid = partdefid where partrelid = ${table}
    and (rest.relkind <> 'r' or rest.relfilenode <> pg_relation_filenode(partdefid) or pg_relation_size(partdefid) > 0))`
}

/**
 * SQL: says how one of these relations has changed since the snapshot, as in `public.entry was truncated or rewritten`.
 * It is null if none has.
 * @param relations a query for their oids
 */
function describeChange(relations: string): string {
  // A new partition that is empty adds no rows. If it has replaced another one, that shows at its parent. It can hide
  // rows of the default partition, because the planner no longer looks there for its keys.
  return `(
    with used(id) as materialized (${relations})
    select coalesce(nspname || '.' || relname, id::regclass::text) || ' ' || change
    from used
    left join lateral (select oid, relname, relnamespace, relkind, relfilenode from pg_class where oid = id limit 1) as old on true
    left join lateral (select nspname from pg_namespace where oid = relnamespace limit 1) as namespace on true
    left join lateral (select relid::oid as parent from pg_partition_ancestors(id) where relid <> id limit 1) as ancestor on true,
    lateral (select case
      when old.oid is null then case
        when (pg_identify_object('pg_class'::regclass, id, 0)).type not in ('table', 'view', 'materialized view') then null
        when parent in (table used) and pg_relation_size(id) = 0 and not ${hasFilledDefault('parent')} then null
        else 'was created or replaced' end
      when relkind not in ('r', 'p', 'v', 'm') then null
      when ${currentNames('id')} is distinct from array[nspname, relname]::text[] then 'was renamed or dropped'
      when relfilenode <> pg_relation_filenode(id) then case relkind when 'm' then 'was refreshed' else 'was truncated or rewritten' end
      when (select bool_or(${isOutdated('pg_inherits')}) from pg_inherits where inhparent = id and not inhdetachpending) then 'lost a partition'
      when parent in (table used) and (select count(*) from pg_inherits where inhrelid = id and inhparent = parent) = 0 then 'was attached as a partition'
      when (select bool_or(${isOutdated('pg_rewrite')}) from pg_rewrite where ev_class = id and relkind = 'v') then 'got another definition'
      when (
        select bool_or((${currentNames('id', 'attnum')})[3] is distinct from attname::text)
        from pg_attribute where attrelid = id and attnum > 0 and not attisdropped and xmax <> '0'
      ) then 'had a column renamed or dropped'
    end as change offset 0) as found
    where change is not null limit 1
  )`
}

/** Lower oids belong to the server's own catalog. */
const firstUserOid = 16_384

/** The relations that this session has read. Its locks show them, until a savepoint around the read is rolled back. */
const readRelations = `select distinct relation from pg_locks where pid = pg_backend_pid() and locktype = 'relation' and relation >= ${firstUserOid}`

/**
 * A query for the session's `locks`, and the `change` of a relation that it has read. The check takes long if there are
 * many partitions, so it is skipped if the locks equal `$1`. Pass only locks that were checked, and have been held
 * since.
 */
export const selectReadChange: string = `
  select locks, case when locks <> $1 then ${describeChange(readRelations)} end as change
  from (select array(${readRelations} order by 1)::text as locks offset 0) as held`

const dumpedTables = `from pg_class where relkind in ('r', 'p') and relpersistence <> 't' and oid >= ${firstUserOid}`

/** SQL: how a table that `pg_dump` saves has changed. A dump has no rows of materialized views. */
export const changeOfDumpedTables: string = describeChange(`select oid ${dumpedTables}`)

/** SQL: how the schema of such a table has changed. A lock on a table does not prevent that. */
export const changeOfDumpedSchemas: string = `(
  select 'the schema ' || nspname || ' was renamed or dropped' from pg_namespace
  where oid in (select relnamespace ${dumpedTables}) and to_regnamespace(quote_ident(nspname))::oid is distinct from oid limit 1
)`
