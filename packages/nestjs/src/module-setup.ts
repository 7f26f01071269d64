import type { Server } from 'node:http'
import type { InjectionToken, ModuleMetadata, Provider } from '@nestjs/common'
import { defineParticipant, type Resource } from '@verdict/participant'
import { checkServiceOptions, defineService } from '@verdict/service/internal'
import type {
  AnyModuleOptions,
  Dependency,
  ParticipantOrDatabase,
  ParticipantProvider,
  VerdictModuleAsyncOptions,
  VerdictModuleFactoryOptions,
  VerdictModuleOptions,
  VerdictOptionsFactory,
  VerdictServiceOptions,
} from './options.ts'
import type { Servable } from './startup.ts'

type Tokens = readonly InjectionToken[]

/** A factory and its dependencies, whatever their types are. */
interface Factory<Result, Token> {
  readonly inject: readonly Token[]
  useFactory(...injected: unknown[]): Result | Promise<Result>
}

/** The arguments of `forRoot` and of both forms of `forRootAsync`, in one form. */
export interface ModuleSetup {
  readonly imports?: ModuleMetadata['imports']
  readonly providers?: readonly Provider[]
  readonly options: Factory<AnyModuleOptions, Dependency>
  readonly participant?: Factory<ParticipantOrDatabase, InjectionToken> | undefined
}

export function constantSetup(options: AnyModuleOptions): ModuleSetup {
  return { options: { inject: [], useFactory: () => options } }
}

/** @throws TypeError if the arguments fit neither form */
export function asyncSetup(asyncOptions: VerdictModuleAsyncOptions<Tokens> | VerdictModuleFactoryOptions): ModuleSetup {
  if ('owner' in asyncOptions) {
    const { imports, inject = [], useFactory, ...options } = asyncOptions
    if (typeof useFactory !== 'function') {
      throw new TypeError(
        'VerdictModule.forRootAsync was given owner but no useFactory that returns the participant. With useClass or useExisting, return owner from createVerdictOptions.',
      )
    }
    return { ...constantSetup(options), imports, participant: factoryOf({ inject, useFactory }) }
  }
  const { imports, inject = [], useFactory, useClass, useExisting, participant, ...others } = asyncOptions
  const [misplaced] = Object.keys(others)
  if (misplaced !== undefined) {
    throw new TypeError(
      'name' in others
        ? 'VerdictModule.forRootAsync was given name beside its factory. Return all options of the service from useFactory.'
        : `VerdictModule.forRootAsync was given ${misplaced} but no owner. Either add owner beside it, or return all options from the factory.`,
    )
  }
  if ([useFactory, useClass, useExisting].filter((one) => one !== undefined).length !== 1) {
    throw new TypeError('VerdictModule.forRootAsync needs exactly one of useFactory, useClass and useExisting.')
  }
  const token = useClass ?? useExisting
  const options: ModuleSetup['options'] =
    token === undefined
      ? { inject, useFactory: useFactory as ModuleSetup['options']['useFactory'] }
      : { inject: [token], useFactory: (factory: VerdictOptionsFactory) => factory.createVerdictOptions() }
  return { imports, providers: useClass ? [useClass] : [], options, participant: participant && factoryOf(participant) }
}

function factoryOf({ inject = [], useFactory }: ParticipantProvider<Tokens>): ModuleSetup['participant'] {
  if (typeof useFactory === 'function') return { inject, useFactory }
  throw new TypeError(
    'The participant of VerdictModule.forRootAsync has no useFactory. Write participant: { inject: […], useFactory: … }.',
  )
}

/**
 * Runs the options factory and checks its result.
 * @throws TypeError
 */
export async function createOptions(setup: ModuleSetup, injected: readonly unknown[]): Promise<AnyModuleOptions> {
  const options = await setup.options.useFactory(...injected)
  if (Object(options) !== options || isServable(options) || isResource(options)) {
    throw new TypeError(
      "VerdictModule got no options. Its factory must return an object such as { name: 'orders', database: source }. If useFactory returns the participant itself, put owner beside useFactory.",
    )
  }
  if (isService(options)) return checkService(setup, options)
  if (options.participant !== undefined && setup.participant !== undefined) {
    throw new TypeError(
      'VerdictModule was given a participant both in its options and by a factory. Remove one of them.',
    )
  }
  if (options.participant !== undefined || setup.participant !== undefined) return options
  if (options.migrate !== undefined) {
    throw new TypeError(
      'VerdictModule was given migrate but no participant, so the migration would never run. Add a participant, or run the migration elsewhere.',
    )
  }
  const unused = accessOptionIn(options)
  if (unused !== undefined)
    throw new TypeError(`VerdictModule was given ${unused} but no participant. Add one, such as postgres(source).`)
  return options
}

/** A released program may pass an object that has a `name` for another purpose, but always has `owner`. */
export function isService(options: AnyModuleOptions): options is VerdictServiceOptions {
  return 'name' in options && !('owner' in options)
}

/** The options of a service that describe its participant. */
const participantOptions = ['database', 'routes', 'callers', 'around', 'operations', 'refusals', 'schedules', 'outbox']

/** @throws TypeError, ClientError */
function checkService(setup: ModuleSetup, options: VerdictServiceOptions): VerdictServiceOptions {
  checkServiceOptions(options)
  const own = ['http', 'signals'].find((name) => name in options)
  if (own !== undefined)
    throw new TypeError(
      `VerdictModule was given ${own}, which Nest provides. Remove it, and list the routes in routes.`,
    )
  if (setup.participant === undefined) {
    if (options.database === undefined) defineService(options) // throws for options that need a database
    return options
  }
  const duplicate = participantOptions.find((name) => name in options)
  if (duplicate === undefined) return options
  throw new TypeError(
    `VerdictModule was given both ${duplicate} and a participant. Pass ${duplicate} to defineParticipant.`,
  )
}

/** Returns the participant of a service: the result of the participant's factory, or one that the options describe. */
async function createService(
  setup: ModuleSetup,
  options: VerdictServiceOptions,
  injected: readonly unknown[],
  server: Server | undefined,
): Promise<Servable> {
  const { routes, ...others } = options
  const result =
    setup.participant === undefined
      ? defineService(server && routes ? { ...options, http: server } : others)
      : await setup.participant.useFactory(...injected)
  if (isServable(result) && result.name === options.name) return result
  throw new TypeError(
    `The participant of VerdictModule must be the result of defineParticipant, with the name ${options.name}.`,
  )
}

/**
 * Runs the participant's factory, if there is one. A database becomes a participant with the name of the owner.
 * @param server the application's HTTP server, for the option `http`
 * @throws TypeError if the result is neither a participant nor a database, or does not fit the options
 */
export async function createParticipant(
  setup: ModuleSetup,
  options: AnyModuleOptions,
  injected: readonly unknown[],
  server?: Server,
): Promise<Servable> {
  if (isService(options)) return await createService(setup, options, injected, server)
  const result = setup.participant === undefined ? options.participant : await setup.participant.useFactory(...injected)
  if (isResource(result)) {
    const { owner: name, callers, around, http } = options
    const access = { ...(callers !== undefined && { callers }), ...(around !== undefined && { around }) }
    const routes = server && http && { http: { routes: ['* /*'], ...(http !== true && http), server } }
    return defineParticipant({ name, resource: result, ...access, ...routes })
  }
  if (!isServable(result)) {
    throw new TypeError(
      'VerdictModule got no participant: expected the result of defineParticipant, or a database such as postgres(source). If useFactory returns options, move owner into them.',
    )
  }
  const misplaced = accessOptionIn(options)
  if (misplaced === undefined) return result
  throw new TypeError(
    `VerdictModule was given ${misplaced}, but its participant comes from defineParticipant. Pass callers, around and http to defineParticipant instead. For http, inject HttpAdapterHost into the participant's factory, and pass host.httpAdapter.getHttpServer().`,
  )
}

/** Returns the name of an option that applies only to a participant that the module defines itself. */
function accessOptionIn(options: VerdictModuleOptions): string | undefined {
  return (['http', 'callers', 'around'] as const).find((name) => options[name])
}

function isResource(result: unknown): result is Resource<object> {
  return typeof Object(result).open === 'function'
}

function isServable(result: unknown): result is Servable {
  return typeof Object(result).serve === 'function'
}
