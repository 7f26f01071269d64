// Runs a global interceptor, and prints what GraphQL clients and routes with `@Res()` get.
import { ApolloDriver } from '@nestjs/apollo'
import { Controller, Module, Post, Res } from '@nestjs/common'
import { APP_INTERCEPTOR, NestFactory } from '@nestjs/core'
import { Args, GraphQLModule, Mutation, Query, Resolver } from '@nestjs/graphql'
import { TypeOrmModule } from '@nestjs/typeorm'
import { DataSource } from 'typeorm'
import { inTransaction } from 'verdict'
import { VerdictModule } from 'verdict/nestjs'
import { startInProcess } from 'verdict/testing'
import { TransactionInterceptor } from './orders/transaction.interceptor.js'

const steps: string[] = []

@Resolver()
class CouponsResolver {
  constructor(private readonly source: DataSource) {}

  async onModuleInit() {
    steps.push('init')
    await this.source.query(
      'create table coupons (code text constraint secret_rule unique deferrable initially deferred)',
    )
  }

  @Query(() => Boolean)
  isInTransaction() {
    return inTransaction()
  }

  @Mutation(() => Boolean)
  async redeem(@Args('code') code: string) {
    await this.source.query('insert into coupons values ($1)', [code])
    return inTransaction()
  }
}

@Controller()
class Routes {
  @Post('res')
  respond(@Res() response: { json(body: unknown): void }) {
    response.json(inTransaction())
  }

  @Post('passthrough')
  pass(
    @Res({ passthrough: true }) response: { status(code: number): unknown },
  ) {
    response.status(201)
    return [inTransaction()]
  }
}

@Module({
  imports: [
    TypeOrmModule.forRoot({ type: 'postgres', url: process.env.DATABASE_URL }),
    GraphQLModule.forRoot({
      driver: ApolloDriver,
      autoSchemaFile: true,
      includeStacktraceInErrorResponses: false,
    }),
    VerdictModule.forRootAsync({
      inject: [DataSource],
      useFactory: (source) => ({
        name: 'coupons',
        database: source,
        migrate: () => steps.push('migrate'),
      }),
    }),
  ],
  providers: [
    CouponsResolver,
    { provide: APP_INTERCEPTOR, useClass: TransactionInterceptor },
  ],
  controllers: [Routes],
})
class CouponsModule {}

async function main() {
  const running = await startInProcess()
  const app = await NestFactory.create(CouponsModule, { logger: false })
  await app.listen(0, '127.0.0.1')
  const post = async (path: string, query = '') => {
    const response = await fetch(`${await app.getUrl()}/${path}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ query }),
    })
    return await response.json()
  }
  const redeem = () => post('graphql', 'mutation { redeem(code: "a") }')
  console.log(
    JSON.stringify({
      steps,
      query: await post('graphql', '{ isInTransaction }'),
      mutations: [await redeem(), await redeem()],
      routes: [await post('res'), await post('passthrough')],
    }),
  )
  await app.close()
  await running.stop()
}
void main()
