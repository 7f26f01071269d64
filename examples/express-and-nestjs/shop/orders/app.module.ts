import { Module } from '@nestjs/common'
import { TypeOrmModule } from '@nestjs/typeorm'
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
  ],
  providers: [OrdersService],
  controllers: [OrdersController],
})
export class AppModule {}
