// Serves the payment of docs/guides/nestjs.md on Express or Fastify, and the same payment as a mutation of Apollo.
// Further routes return a decimal or code, or take no body.
import { ApolloDriver } from '@nestjs/apollo'
import {
  type CallHandler,
  Controller,
  Module,
  Post,
  UseGuards,
  UseInterceptors,
} from '@nestjs/common'
import { ModuleRef, NestFactory } from '@nestjs/core'
import {
  Args,
  Context,
  createUnionType,
  Field,
  GraphQLModule,
  Int,
  Mutation,
  ObjectType,
  Query,
  Resolver,
} from '@nestjs/graphql'
import { ExpressAdapter } from '@nestjs/platform-express'
import { FastifyAdapter } from '@nestjs/platform-fastify'
import { Decimal } from 'decimal.js'
import { map } from 'rxjs'
import { inTransaction } from 'verdict'
import { UseTransaction } from 'verdict/nestjs'
import { PaymentsController } from './orders/payments.controller.js'
import { PaymentsModule } from './orders/payments.module.js'
import { AuthGuard, type User } from './orders/shop.js'

@ObjectType()
class Receipt {
  constructor(readonly id: number) {}

  @Field(() => String, { nullable: true })
  get number() {
    return `R-${this.id}`
  }
}

@ObjectType()
class Decline {
  @Field(() => String) reason = 'The balance is too low.'
}

const Outcome = createUnionType({
  name: 'Outcome',
  types: () => [Receipt, Decline] as const,
})

@Resolver()
@UseGuards(AuthGuard)
@UseTransaction({ idempotency: { scope: (request) => request.user?.id } })
class PaymentsResolver {
  constructor(private readonly moduleRef: ModuleRef) {}

  @Query(() => Boolean)
  isInTransaction() {
    return inTransaction()
  }

  @Mutation(() => Outcome)
  async pay(
    @Context('req') request: { user: User },
    @Args('cents', { type: () => Int }) cents: number,
  ) {
    const payments = this.moduleRef.get(PaymentsController, { strict: false })
    const { id, paid } = await payments.pay(request, cents, { status() {} })
    return paid ? new Receipt(id) : new Decline()
  }
}

const rounding = {
  intercept: (_: unknown, next: CallHandler) =>
    next.handle().pipe(map(({ total }) => ({ total: total.toFixed(2) }))),
}

@Controller()
@UseGuards(AuthGuard)
class OtherRoutes {
  @Post('totals')
  @UseTransaction({
    idempotency: { scope: (request) => request.user?.id },
    about: (request) => `total of ${request.user.id}`,
  })
  @UseInterceptors(rounding)
  total() {
    return { total: new Decimal('19.905') }
  }

  @Post('code')
  @UseTransaction()
  code() {
    return () => 'It would run after the commit.'
  }
}

const graphQl = GraphQLModule.forRoot({
  driver: ApolloDriver,
  autoSchemaFile: true,
  allowBatchedHttpRequests: true,
})

@Module({
  imports: [PaymentsModule, graphQl],
  controllers: [OtherRoutes],
  providers: [PaymentsResolver],
})
class ShopModule {}

const adapter =
  process.env.PLATFORM === 'Fastify'
    ? new FastifyAdapter()
    : new ExpressAdapter()
void NestFactory.create(ShopModule, adapter, { logger: ['error'] })
  .then((app) =>
    app.enableShutdownHooks().listen(Number(process.env.PORT), 'localhost'),
  )
  .then(() => console.log('Listening'))
