import { Module } from '@nestjs/common'
import { TypeOrmModule } from '@nestjs/typeorm'
import { VerdictModule } from 'verdict/nestjs'
import { confirm } from './confirm.js'
import { source } from './data-source.js'
import { Order } from './order.entity.js'
import { OrdersController } from './orders.controller.js'
import { OrdersService } from './orders.service.js'

@Module({
  imports: [
    TypeOrmModule.forRootAsync({
      useFactory: () => source.options,
      dataSourceFactory: () => source.initialize(),
    }),
    TypeOrmModule.forFeature([Order]),
    VerdictModule.forRoot({
      name: 'orders',
      database: source,
      calls: { stock: process.env.STOCK_URL },
      callers: [],
      operations: { confirm },
    }),
  ],
  providers: [OrdersService],
  controllers: [OrdersController],
})
export class AppModule {}
