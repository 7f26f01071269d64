import { ApolloServer } from '@apollo/server'
import Koa from 'koa'
import { formatError } from '../../../../examples/error-handlers/apollo.ts'
import { handleKoaErrors } from '../../../../examples/error-handlers/koa.ts'

/** The test sets what the route and the resolver do. */
export const shop: { order?: () => Promise<unknown> } = {}

export const app: Koa = new Koa()
app.use(handleKoaErrors)
app.use(() => shop.order?.())

const typeDefs = 'type Query { order: String }'
const resolvers = { Query: { order: () => shop.order?.() } }

export const apollo: ApolloServer = new ApolloServer({ typeDefs, resolvers, formatError })
