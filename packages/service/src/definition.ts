import { defineParticipant, type HttpOptions, type Participant, ParticipantError } from '@verdict/participant'
import { requireCallers } from '@verdict/participant/internal'
import { resourceOf } from './database.ts'
import type { AllOptions } from './options.ts'

/** A participant, whatever the types of its operations are. */
export type AnyParticipant = Participant<object, Record<never, never>, Record<never, never>>

const needDatabase = ['http', 'routes', 'callers', 'operations', 'schedules', 'around', 'migrate', 'paused'] as const

/**
 * Defines the participant of a service. Returns undefined if the service has no database.
 * @throws ParticipantError `bad-definition`, ResourceUnfitError
 */
export function defineService(options: AllOptions): AnyParticipant | undefined {
  const { name, database, http, routes, callers, around, operations, refusals, schedules, outbox } = options
  if (database === undefined) {
    const unused = needDatabase.find((option) => options[option] !== undefined)
    if (unused === undefined) return undefined
    throw new ParticipantError('bad-definition', `${name} has the option ${unused}, which requires database.`)
  }
  if ((http === undefined) !== (routes === undefined))
    throw new ParticipantError(
      'bad-definition',
      `${name} has ${http === undefined ? 'routes but no http' : 'http but no routes'}. Pass the application and the routes that may run in a transaction: { http: app, routes: ['POST /reservations'] }.`,
    )
  const definition = {
    name,
    resource: resourceOf(database),
    http: http && { server: serverOf(http), routes },
    callers: http === undefined ? requireCallers(name, callers, operations) : callers, // `http` has its own message
    around,
    operations,
    refusals,
    schedules,
    outbox,
  }
  return defineParticipant(definition as { readonly name: string; readonly resource: typeof definition.resource })
}

/** Returns the server or request listener of the option `http`. A Fastify application has its server in a property. */
function serverOf(http: NonNullable<AllOptions['http']>): HttpOptions['server'] {
  return typeof http === 'object' && 'server' in http ? http.server : http
}
