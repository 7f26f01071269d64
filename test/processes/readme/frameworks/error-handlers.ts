import { ApolloServer } from '@apollo/server'
import { unwrapResolverError } from '@apollo/server/errors'
import Koa from 'koa'

/** The test sets what the route and the resolver do. */
export const shop: { order?: () => Promise<unknown> } = {}

export const app: Koa = new Koa()
app.use(async (context, next) => {
  try {
    await next()
  } catch (error) {
    const { status, answer } = Object(error)
    if (!answer) throw error
    console.error(error)
    context.status = status
    context.body = answer
  }
})
app.use(() => shop.order?.())

const typeDefs = 'type Query { order: String }'
const resolvers = { Query: { order: () => shop.order?.() } }
const server = new ApolloServer({
  typeDefs,
  resolvers,
  formatError(formatted, error) {
    const { answer } = Object(unwrapResolverError(error))
    if (!answer && formatted.extensions?.['code'] !== 'INTERNAL_SERVER_ERROR') return formatted
    console.error(error)
    const { code, message } = answer ?? { code: 'internal', message: 'Internal server error.' }
    return { ...formatted, message, extensions: { code } }
  },
})

export const apollo: ApolloServer = server
