// Runs beside examples/nestjs/operations, and prints what callers of resolvers and message handlers get.
import { ApolloDriver } from '@nestjs/apollo'
import { Controller, Module, UseFilters } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { Args, GraphQLModule, Mutation, Query, Resolver } from '@nestjs/graphql'
import {
  ClientProxyFactory,
  MessagePattern,
  Transport,
} from '@nestjs/microservices'
import { firstValueFrom } from 'rxjs'
import type { Verdict } from 'verdict'
import { getVerdictToken } from 'verdict/nestjs'
import { AppModule } from './orders/app.module.js'
import { HttpExceptionFilter } from './orders/http-exception.filter.js'
import { OrdersService } from './orders/orders.service.js'

@Resolver()
class OrdersResolver {
  constructor(private readonly orders: OrdersService) {}

  @Query(() => Boolean)
  isUp() {
    return true
  }

  @Mutation(() => String)
  async place(@Args('sku') sku: string) {
    return (await this.orders.place(sku)).sku
  }
}

@Controller()
@UseFilters(HttpExceptionFilter)
class OrderMessages {
  constructor(private readonly orders: OrdersService) {}

  @MessagePattern('place')
  place(sku: string) {
    return this.orders.place(sku)
  }
}

const graphQl = GraphQLModule.forRoot({
  driver: ApolloDriver,
  autoSchemaFile: true,
})

@Module({
  imports: [AppModule, graphQl],
  providers: [OrdersResolver],
  controllers: [OrderMessages],
})
class HybridModule {}

async function main() {
  const options = { host: '127.0.0.1', port: Number(process.env.TCP_PORT) }
  const app = await NestFactory.create(HybridModule, { logger: ['error'] })
  app.enableShutdownHooks()
  app.connectMicroservice(
    { transport: Transport.TCP, options },
    { inheritAppConfig: true },
  )
  await app.startAllMicroservices()
  await app.listen(Number(process.env.PORT), 'localhost')

  const response = await fetch(`http://localhost:${process.env.PORT}/graphql`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ query: 'mutation { place(sku: "hat") }' }),
  })
  const client = ClientProxyFactory.create({
    transport: Transport.TCP,
    options,
  })
  const message = await firstValueFrom(client.send('place', 'hat')).catch(
    (error: unknown) => error,
  )
  const refusal = await app
    .get<Verdict>(getVerdictToken())
    .transaction(() =>
      firstValueFrom(client.send('place', 'hat')).catch(() => null),
    )
    .catch(String)
  await client.close()
  console.log(
    JSON.stringify({ graphQl: await response.json(), message, refusal }),
  )
}
void main()
