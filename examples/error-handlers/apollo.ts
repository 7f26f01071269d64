// An error formatter for Apollo Server: new ApolloServer({ typeDefs, resolvers, formatError })
import { unwrapResolverError } from '@apollo/server/errors'
import type { GraphQLFormattedError } from 'graphql'

export function formatError(formatted: GraphQLFormattedError, error: unknown): GraphQLFormattedError {
  const { answer } = Object(unwrapResolverError(error))
  if (!answer && formatted.extensions?.['code'] !== 'INTERNAL_SERVER_ERROR') return formatted
  console.error(error)
  const { code, message } = answer ?? { code: 'internal', message: 'Internal server error.' }
  return { ...formatted, message, extensions: { code } }
}
