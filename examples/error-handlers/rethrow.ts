// For tRPC, Hono and GraphQL Yoga, which show customers only their own errors. Keep the lines for your framework, and
// write verdict.transaction(…).catch(rethrowForHono), and likewise for verdict.join.
import { TRPCError } from '@trpc/server'
import { GraphQLError } from 'graphql'
import { HTTPException } from 'hono/http-exception'
import type { ContentfulStatusCode } from 'hono/utils/http-status'
import { TransactionAborted } from 'verdict'

type ErrorClass = new (...args: never[]) => Error

function rethrow(error: unknown, OwnError: ErrorClass, toOwnError: (status: number, message: string) => Error): never {
  const { answer, status, cause } = Object(error)
  if (!answer) throw error
  if (error instanceof TransactionAborted && cause instanceof OwnError) throw cause
  console.error(error)
  throw toOwnError(status, answer.message)
}

export function rethrowForTrpc(error: unknown): never {
  rethrow(error, TRPCError, (status, message) => {
    return new TRPCError({ code: status < 500 ? 'CONFLICT' : 'INTERNAL_SERVER_ERROR', message })
  })
}

export function rethrowForHono(error: unknown): never {
  rethrow(error, HTTPException, (status, message) => new HTTPException(status as ContentfulStatusCode, { message }))
}

export function rethrowForYoga(error: unknown): never {
  rethrow(error, GraphQLError, (status, message) => new GraphQLError(message, { extensions: { status } }))
}
