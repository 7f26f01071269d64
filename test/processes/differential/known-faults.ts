// Programs that once had a wrong result or a needless refusal, one for each cause. `programs.ts` explains their steps.

const onEveryServer = [
  'local, pool at read-committed: destroyed(set.statement) settings',
  'operation, pool at read-committed: destroyed(set.function) settings',
  'operation, pool at read-committed, two-phase: note late.afterCode(note) late.afterCallback(note)',
  'operation, pool at read-committed, two-phase: read0 late.afterOutcome(note)',
  'local, pool at read-committed: transaction(stall) | transaction(note)',
  'local, pool at read-committed: client(defaults.read-only(own(note)))',
  'local, pool at repeatable-read: survey transaction.read-committed(level)',
  'local, pool at read-committed, subclass, wrapper, listener, bound: read0 transaction(add0)',
]

export const postgresFaults: readonly string[] = [
  ...onEveryServer,
  'local, pool at read-committed: transaction.repeatable-read(survey) transaction.read-committed(guard.forUpdate withdraw.statement)',
  'local, pool at repeatable-read: transaction.read-committed(pool(survey) guard.function withdraw.statement)',
  'local, pool at read-committed: transaction.serializable(pool(transaction(read0)) level)',
  'local, pool at read-committed: client(defaults.serializable(own(withdraw.statement)))',
  'local, pool at serializable, branch at repeatable-read: client(defaults.serializable(own(withdraw.statement)))',
  'local, pool at read-committed: client(advisory.statement(withdraw.cte))',
  'local, pool at repeatable-read: client(advisory.statement(withdraw.statement))',
  'operation, pool at read-committed: client(advisory.function(withdraw.function))',
  'local, pool at read-committed: transaction(setLocal.statement) settings',
  'local, pool at read-committed: transaction(setLocal.parameter) settings',
  'local, pool at read-committed: transaction(setLocal.function) settings',
  'local, pool at read-committed: transaction(setLocal.roleParameter) settings',
  'local, pool at read-committed: transaction(setLocal.computed setLocal.statement throw) settings',
  'local, pool at serializable: transaction.read-only(survey) manual(withdraw.cte)',
  'local, pool at read-committed: transaction(add0 cursor0.library)',
  'local, pool at read-committed, statement savepoints: caught(duplicate) note',
  'local, pool at read-committed, statement savepoints, subclass, hooks: settings callback | caught(duplicate)',
  'local, pool at read-committed: client(lookup pool(transaction(setLocal.statement(lookup pool(lookup)))))',
  'local, pool at serializable, branch at read-committed: note client(defaults.serializable(own(withdraw.statement)))',
  'local, pool at serializable, branch at repeatable-read: note client(defaults.serializable(own(withdraw.statement)))',
  'local, pool at read-committed, branch at repeatable-read: client(defaults.read-committed(own(level)))',
  'local, pool at read-committed: transaction(setLocal.statement(lookup pool(lookup)))',
  'local, pool at read-committed: transaction(lookup setLocal.function(pool(lookup)))',
]

export const mysqlFaults: readonly string[] = [
  ...onEveryServer,
  'local, pool at read-committed: withdraw.procedure',
  'local, pool at read-committed: transaction.serializable(withdraw.statement)',
  'local, pool at read-committed: transaction.read-only(note)',
  'local, pool at repeatable-read: survey transaction(guard.upsert withdraw.statement)',
  'local, pool at repeatable-read: survey transaction(guard.function withdraw.statement)',
  'local, pool at repeatable-read: note survey transaction(guard.forUpdate withdraw.debitFirst)',
]
