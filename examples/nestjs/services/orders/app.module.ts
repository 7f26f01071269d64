import { Module } from '@nestjs/common'
import { TypeOrmModule } from '@nestjs/typeorm'
import { DataSource } from 'typeorm'
import { VerdictModule } from 'verdict/nestjs'
import { Events, EventsModule } from './events.js'
import { Order, OrdersController } from './orders.controller.js'

@Module({
  imports: [
    TypeOrmModule.forRoot({
      type: 'postgres',
      url: process.env.DATABASE_URL ?? '',
      entities: [Order],
    }),
    VerdictModule.forRootAsync({
      imports: [EventsModule],
      inject: [DataSource, Events],
      useFactory: (source, events) => ({
        name: 'orders',
        database: source,
        calls: { stock: process.env.STOCK_URL },
        operations: { publish: events.publish.bind(events) },
        callers: ['orders'], // No other service may publish its events.
      }),
    }),
  ],
  controllers: [OrdersController],
})
export class AppModule {}
