import { conformance, histories, inFile, type Mutant, test } from './mutant.ts'

const pool =
  'each branch finds the state of a new connection of its pool, whatever earlier branches did, and however they ended'

/**
 * The session of a branch is what the service's own pool would make, each time
 * (packages/postgres/test/session-reset.integration.test.ts).
 */
function session(how: string): Mutant['caughtBy'] {
  return [test('postgres/session-reset', `${pool} > with ${how}`)]
}

const ofAnotherRole = 'a branch that another role has prepared is not busy: finish rejects, and start fails'

/** The services of the usual histories make these mistakes in each of them. */
const usualHistories: Mutant['caughtBy'] = [
  { kind: 'histories', simulator: 'test/simulation/simulate.ts', from: 1, count: 3 },
]

/** What belongs to a service is used as the service made it, and is clean when it comes back. */
export const serviceMutants: readonly Mutant[] = [
  {
    fault: 'a service starts with operations but no callers',
    package: 'participant',
    code: 'if (Object.keys(operations ?? {}).length === 0) return []',
    replacement: 'return []',
    caughtBy: [test('service/start-service', 'the start fails for operations without callers')],
  },
  {
    fault: 'a participant is served with operations but no callers',
    package: 'participant',
    code: 'isTest ? callers : requireCallers(name, callers, operations)',
    replacement: 'callers',
    caughtBy: [test('participant/define', 'is not served without callers outside of tests')],
  },
  {
    fault: 'a service without callers accepts every service',
    package: 'service',
    code: 'requireCallers(name, callers, operations) : callers',
    replacement: 'callers : callers',
    caughtBy: [test('service/start-service', 'a service without callers stores no deferred call of another service')],
  },
  {
    fault: 'a request to an https: origin crosses a NATS without TLS',
    package: 'service',
    code: '? demandingTls(options) : options',
    replacement: '? options : options',
    caughtBy: [test('service/https-origin', 'unless that is local')],
  },
  {
    fault: 'connect accepts a NATS without TLS although joinHttp has an https: origin',
    package: 'client',
    code: 'declarations.hasSecureOrigin ?',
    replacement: 'false ?',
    caughtBy: [inFile('test/processes/end-to-end/https-origin', 'after joinHttp with an https: origin')],
  },
  {
    fault: 'serve accepts a NATS without TLS although joinHttp has an https: origin',
    package: 'participant',
    code: 'declarations.hasSecureOrigin ?',
    replacement: 'false ?',
    caughtBy: [inFile('test/processes/end-to-end/https-origin', 'after joinHttp with an https: origin')],
  },
  {
    fault: 'a late joinHttp sends a request to an https: origin over a NATS without TLS',
    package: 'http',
    code: 'declarations.plainConnections.size > 0',
    replacement: 'false',
    caughtBy: [inFile('test/processes/end-to-end/https-origin', 'is refused only on a remote NATS without TLS')],
  },
  {
    fault: 'other users can read the folder of a new LMDB store',
    package: 'lmdb',
    code: ', mode: 0o700 })',
    replacement: ' })',
    caughtBy: [test('lmdb/files', 'an existing folder keeps its mode')],
  },
  {
    fault: "the console's cookie goes to every local server",
    package: 'cli',
    code: `Path=\${home}`,
    replacement: 'Path=/',
    caughtBy: [test('cli/console', 'and so to no other local server')],
  },
  {
    fault: 'a real group may get the id of a test group',
    package: 'coordinator',
    code: 'drawn.startsWith(testGroupPrefix)',
    replacement: 'false',
    caughtBy: [test('coordinator/manifest', 'a real group never gets the id of a test group')],
  },
  {
    fault: 'a service accepts a database without fsync outside a test',
    package: 'participant',
    code: '...(cleanup && { isTest: true }),',
    replacement: 'isTest: true,',
    caughtBy: [test('testing/real-database', 'a database without fsync is accepted only under startInProcess')],
  },
  {
    fault: 'a test rolls back the branch of another test that is running',
    package: 'testing',
    code: '.filter(({ id }) => isStale(groupOf(id)))',
    replacement: '',
    caughtBy: [
      {
        kind: 'test',
        file: 'test/processes/mistakes/interrupted-test.slow.test.ts',
        name: 'startService rolls back the branch of a killed test, and leaves those of a running test and of a real group',
      },
    ],
  },
  {
    fault: 'what a branch leaves in its session is found by the next one',
    package: 'postgres',
    code: 'if (this.setup.length === 0) restore(',
    replacement: 'if (this.setup.length === 0) void (',
    caughtBy: session('a superuser'),
  },
  {
    fault: 'what a branch leaves in a session that hooks have set up is found by the next one',
    package: 'postgres',
    code: 'restore(commands)',
    replacement: '',
    caughtBy: session('a hook for each connection'),
  },
  {
    fault: 'a statement commits by itself if a reset and the next BEGIN fail',
    package: 'postgres',
    code: "this.parameters.get('default_transaction_read_only') !== 'on'",
    replacement: 'false',
    caughtBy: [test('postgres/session-reset', 'when its BEGIN fails behind a reset that fails, too')],
  },
  {
    fault: 'the seed of random() that a branch sets is found by the next one',
    package: 'postgres',
    code: 'pg_advisory_unlock_all(), setseed(',
    replacement: 'pg_advisory_unlock_all(), (',
    caughtBy: session('a clerk'),
  },
  {
    fault: 'what the hooks of a pool set up is gone after the first branch',
    package: 'postgres',
    code: 'for (const statement of this.setup)',
    replacement: 'for (const statement of [])',
    caughtBy: session('a hook for each connection'),
  },
  {
    fault: 'a branch works for the tenant of another one, since no listener is notified of its clients',
    package: 'sql',
    code: "this.#listenersOf('acquire').length > 0 || ",
    replacement: '',
    caughtBy: session('a hook for each client'),
  },
  {
    fault: 'statements are named unasked, so that the server keeps what they meant',
    package: 'postgres',
    code: `      text,
      ...(name === undefined ? {} : { name }),
      ...(values`,
    replacement: `      text,
      name: name ?? text?.replaceAll(/\\W/g, '').slice(-60),
      ...(values`,
    caughtBy: session('a superuser'),
  },
  {
    fault: 'sessions have another application_name than the service gave them',
    package: 'postgres',
    code: 'source.options === address ? { fallback_application_name: name } : {}',
    replacement: '{ application_name: name }',
    caughtBy: [test('postgres/service-pool', 'an address replaces only that of the pool')],
  },
  {
    fault: 'values arrive in another form than from the pool',
    package: 'postgres',
    code: 'const client = new Client(withOptions(base, options))',
    replacement: 'const client = new Client(withOptions({ ...base, types: pg.types }, options))',
    caughtBy: session('a superuser'),
  },
  {
    fault: 'a branch of another role is reported as busy, so that the leader sends its outcome for ever',
    package: 'sql',
    code: 'if (!isStoreError(error) || !this.#options.errors.isTransient(error)) throw error',
    replacement: 'if (!(error instanceof Error)) throw error',
    caughtBy: [conformance('postgres', ofAnotherRole)],
  },
  {
    fault: 'a service starts though another role has prepared branches there',
    package: 'postgres',
    code: 'if (foreignOwner !== null && !isSuperuser)',
    replacement: 'if (foreignOwner !== null && isSuperuser)',
    caughtBy: [conformance('postgres', ofAnotherRole)],
  },
  {
    fault: 'how a service reads its numbers decides how the journal is read',
    package: 'mysql',
    code: '{ ...internalTypes, sql: format',
    replacement: '{ sql: format',
    caughtBy: [
      test('mysql/branches', 'how a service has rows read and values written does not change what the journal says'),
    ],
  },
  {
    fault: 'a branch counts as read-only though a function behind a view has written: the write is lost',
    package: 'mysql',
    code: 'return found !== false',
    replacement: 'return found === undefined',
    caughtBy: [test('mysql/branches', 'what a function writes that is called by "select * from hidden" is committed')],
  },
  {
    fault:
      'MariaDB gets its session back, and resets it, while a prepared branch is tied to it: the branch can never be committed',
    package: 'mysql',
    code: 'this.#isTied = isMariaDb',
    replacement: 'if (isMariaDb) connection.reset()',
    caughtBy: [conformance('mariadb', 'a waiter names a prepared holder, until that has ended')],
  },
  {
    fault: 'a one-phase commit that a crash of MariaDB has interrupted stays prepared for ever, with its locks',
    package: 'mysql',
    code: `if (mode === 'lone') await endLone`,
    replacement: `if (mode === 'logged') await endLone`,
    caughtBy: [
      test(
        'mysql/branches',
        'a one-phase commit that a crash has interrupted is completed by the instance that looks for branches',
      ),
    ],
  },
  {
    fault:
      'MariaDB rolls back a one-phase commit that it has prepared: a crash undoes that, and what was refused is committed',
    package: 'mysql',
    code: 'if (ended instanceof Error) return this.#leaveInDoubt()',
    replacement: 'if (ended instanceof Error) return this.#undoLast(ended, false)',
    caughtBy: [test('mysql/branches', 'a one-phase commit whose last command fails is left to the journal')],
  },
  {
    fault:
      'the gap of a call that another branch has taken along is locked until the outcome: no branch can defer calls',
    package: 'mysql',
    code: "this.#restartCommands('read committed')",
    replacement: "this.#restartCommands('repeatable read')",
    caughtBy: [test('mysql/branches', 'a call that is gone when a branch wants to take it along leaves no locked gap')],
  },
  {
    fault: 'MariaDB commits a deferred call for an instance that is still making it',
    package: 'mysql',
    code: '(await ownerOf(connection, xa)) !== null',
    replacement: 'false',
    caughtBy: [
      test(
        'mysql/branches',
        'a call that a crash has interrupted between the two steps of its commit is done, once its session has ended',
      ),
    ],
  },
  {
    fault: 'the key of a call that an operator types is run as SQL',
    package: 'mysql',
    code: "sql_mode = 'STRICT_ALL_TABLES', ",
    replacement: '',
    caughtBy: [test('mysql/branches', 'a call arrives as it was deferred, whatever the operation did to its session')],
  },
  {
    fault: 'instances work side by side that cannot end the branches of each other',
    package: 'participant',
    code: 'if (owner === undefined || ownStore.owner === undefined || owner === cutText(ownStore.owner))',
    replacement: `if (owner !== 'none')`,
    caughtBy: [histories('instances that log in as different roles')],
  },
  {
    fault: 'two participants work with one resource, and one rolls back what the other had prepared',
    package: 'participant',
    code: 'if (before !== undefined && before.participant !== participant)',
    replacement: 'if (before?.participant === undefined && before !== undefined)',
    caughtBy: usualHistories,
  },
  {
    fault: 'a query whose operation has returned never settles, and its mutex stays locked',
    package: 'participant',
    code: 'if (run?.hasReturned) throw leftRunningError(what)',
    replacement: 'if (run?.hasReturned) return new Promise<never>(() => undefined)',
    caughtBy: [
      ...usualHistories,
      test(
        'participant/session-work',
        'a query that an operation left behind rejects: the mutex that it held is free again',
      ),
    ],
  },
  {
    fault: 'a query that is sent after its operation has returned never settles',
    package: 'participant',
    code: 'run.intercept(what, () => run.rejectLateRequest(what))',
    replacement: 'run.intercept(what, () => new Promise<never>(() => undefined))',
    caughtBy: [
      test(
        'participant/session-work',
        'code that runs on after its operation returned is rejected, and writes nothing',
      ),
    ],
  },
  {
    fault: 'an operation that forgets an await in forEach ends the process',
    package: 'context',
    code: 'if (error instanceof Error) noteOwnRejection(operation, error)\n  ended.add(operation)',
    replacement: '',
    caughtBy: [
      test(
        'participant/session-work',
        'work that an operation left behind does not end the process; a failure of other code does',
      ),
    ],
  },
  {
    fault: 'operations run in the context of the request that was the first to need them',
    package: 'participant',
    code: 'const { local, instance, stop } = await inRootContext(() =>',
    replacement:
      'const { local, instance, stop } = await ((work: () => ReturnType<typeof startServing>) => work())(() =>',
    caughtBy: usualHistories,
  },
  {
    fault: 'a freeze during which only the wall clock advances is not noticed',
    package: 'runtime',
    code: 'after.wallMs - before.wallMs',
    replacement: '0',
    caughtBy: [
      test(
        'runtime/wake-check',
        'replaces a dropped connection of a process, keeps a working one, and lets the process end',
      ),
    ],
  },
  {
    fault: 'a connection that still receives messages is replaced after a freeze',
    package: 'runtime',
    code: 'connection.stats().inMsgs !== inMsgs',
    replacement: 'false',
    caughtBy: [test('runtime/wake-check', 'waits while messages arrive, and reconnects when they stop')],
  },
  {
    fault: 'a minifier changes the code of a refusal without a warning',
    package: 'participant',
    code: 'warnIfChanged(participant, className)',
    replacement: '',
    caughtBy: [
      test(
        'participant/refusal-code',
        'a renamed subclass that copies its name into the error causes a warning at its first refusal',
      ),
    ],
  },
  {
    fault: 'all calls share the request-scoped providers of Nest',
    package: 'nestjs',
    code: 'const contextId = ContextIdFactory.create()',
    replacement: 'const contextId = this as never',
    caughtBy: [
      test(
        'nestjs/request-scope',
        'concurrent transactions do not share a request-scoped provider, and the providers of one call do',
      ),
    ],
  },
]
