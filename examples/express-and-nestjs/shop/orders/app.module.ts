import { Module } from '@nestjs/common'
import { TypeOrmModule } from '@nestjs/typeorm'
import { VerdictModule } from 'verdict/nestjs'
import { source } from './data-source.js'
import { Order } from './order.entity.js'
import { OrdersController } from './orders.controller.js'
import { OrdersService } from './orders.service.js'
import { orders } from './participant.js'

@Module({
  imports: [
    TypeOrmModule.forRootAsync({
      useFactory: () => source.options,
      dataSourceFactory: () => source.initialize(),
    }),
    TypeOrmModule.forFeature([Order]),
    VerdictModule.forRootAsync({ owner: 'orders', useFactory: () => orders }),
  ],
  providers: [OrdersService],
  controllers: [OrdersController],
})
export class AppModule {}
