import { HttpException, Module } from '@nestjs/common'
import { TypeOrmModule } from '@nestjs/typeorm'
import { DataSource } from 'typeorm'
import type { Contract } from 'verdict'
import { VerdictModule } from 'verdict/nestjs'
import { Item } from './item.entity.js'
import { ItemsService, type Reservation } from './items.service.js'

export type Stock = Contract<Pick<ItemsService, 'reserve'>>

@Module({
  imports: [TypeOrmModule.forFeature([Item])],
  providers: [ItemsService],
  exports: [ItemsService],
})
class ItemsModule {}

@Module({
  imports: [
    TypeOrmModule.forRoot({
      type: 'postgres',
      url: process.env.DATABASE_URL ?? '',
      entities: [Item],
    }),
    VerdictModule.forRootAsync({
      imports: [ItemsModule],
      inject: [DataSource, ItemsService],
      useFactory: (source, items) => ({
        name: 'stock',
        database: source,
        callers: ['orders'],
        operations: { reserve: (sent: Reservation) => items.reserve(sent) },
        refusals: HttpException,
      }),
    }),
  ],
})
export class StockModule {}
