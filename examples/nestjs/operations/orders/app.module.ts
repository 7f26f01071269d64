import { Controller, Module, Param, Post } from '@nestjs/common'
import { ConfigModule, ConfigService } from '@nestjs/config'
import { TypeOrmModule } from '@nestjs/typeorm'
import { DataSource } from 'typeorm'
import { VerdictModule } from 'verdict/nestjs'
import { OrdersService } from './orders.service.js'

@Controller('orders')
class OrdersController {
  constructor(private readonly orders: OrdersService) {}

  @Post(':sku')
  place(@Param('sku') sku: string) {
    return this.orders.place(sku)
  }
}

@Module({
  imports: [
    TypeOrmModule.forRoot({
      type: 'postgres',
      url: process.env.DATABASE_URL ?? '',
    }),
    VerdictModule.forRootAsync({
      imports: [ConfigModule.forRoot()],
      inject: [ConfigService, DataSource],
      useFactory: (config: ConfigService, source: DataSource) => ({
        name: 'orders',
        servers: config.getOrThrow<string>('NATS_URL'),
        database: source,
      }),
    }),
  ],
  controllers: [OrdersController],
  providers: [OrdersService],
  exports: [OrdersService],
})
export class AppModule {}
