// What the HTTP clients need to know about a test. The mocking itself is in the testing package.
import { sharedSymbol, sharedValue } from '@verdict/protocol/internal'
import { declarations } from './declarations.ts'

/** The worlds that `startInProcess` has started and not stopped, the latest last. */
export const inProcessWorlds: Set<object> = sharedValue('in-process worlds', () => new Set())

/** The agents of `node:http` whose requests take part in transactions. */
export const joinedAgents: WeakSet<object> = sharedValue('joined agents', () => new WeakSet())

/**
 * The key of a function on a request that was taken from the agent of a mock library. It gives the request back. A
 * WeakMap would not do, because Jest loads Verdict anew for each file, and all copies see the request.
 */
export const returnToMock: symbol = sharedSymbol('return to mock')

/** Returns the remedy for a call to services of which no instance is connected. */
export function remedyForAbsent(...services: readonly string[]): string {
  const isCalledByHttp = (name: string): boolean => declarations.services.some((one) => one.participant === name)
  return inProcessWorlds.size > 0 && services.every(isCalledByHttp)
    ? `Start its service in the test, or mock it with startInProcess({ mocked: ['${services.join("', '")}'] }).`
    : 'Check that its service runs, under this name and in the same namespace.'
}
