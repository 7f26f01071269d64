// nock 14 and MSW 2 replace the agent of every request of `node:http`, and keep the original in `customAgent`.
import http, { type ClientRequest } from 'node:http'
import https from 'node:https'
import { inProcessWorlds, joinedAgents, returnToMock } from '@verdict/context'
import { sharedValue } from '@verdict/protocol/internal'

interface Agent extends http.Agent {
  addRequest: (this: Agent, request: ClientRequest, ...others: readonly unknown[]) => void
}

const state = sharedValue('mock agents', () => ({ areJoined: false }))

/**
 * While an in-process Verdict runs, offers each request of a mock's agent to the agent that it would have in
 * production, if that agent is joined. The mock gets the request back unless it takes part in a transaction.
 */
export function joinMockAgents(): void {
  if (state.areJoined) return
  state.areJoined = true
  const prototype = http.Agent.prototype as Agent
  const { addRequest } = prototype
  prototype.addRequest = function (request, ...others) {
    const proceed = (): void => addRequest.call(this, request, ...others)
    if (!isMock(this) || returnToMock in request || inProcessWorlds.size === 0) return proceed()
    const original = (originalOf(this) ?? (request.protocol === 'https:' ? https : http).globalAgent) as Agent
    if (!joinedAgents.has(original)) return proceed()
    Reflect.set(request, returnToMock, proceed)
    original.addRequest(request, ...others)
  }
}

function isMock(agent: unknown): boolean {
  return ['customAgent', 'onRequest', 'onResponse'].every((field) => Object.hasOwn(Object(agent), field))
}

/** Mocks are nested if an earlier file in the same Jest worker has not removed its own. */
function originalOf(agent: unknown): unknown {
  return isMock(agent) ? originalOf(Object(agent).customAgent) : agent
}
