/** Reserves one unit of the item `$1`. */
export const take = 'update items set free = free - 1 where sku = $1 and free > 0'

/**
 * A saga may repeat a step, so this reservation stores the step's key `$2`. One statement needs only one round trip and
 * one flush.
 */
export const takeOnce: string = `
  with repeated as (select from reservations where key = $2),
    taken as (${take} and not exists (select from repeated) returning sku),
    stored as (insert into reservations select $2 from taken)
  select from taken union all select from repeated`
