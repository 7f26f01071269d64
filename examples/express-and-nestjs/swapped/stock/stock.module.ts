import { HttpException, Module } from '@nestjs/common'
import { TypeOrmModule } from '@nestjs/typeorm'
import { DataSource } from 'typeorm'
import { defineParticipant } from 'verdict'
import { VerdictModule } from 'verdict/nestjs'
import { postgres } from 'verdict/postgres'
import { Item } from './item.entity.js'
import { ItemsService, type Reservation } from './items.service.js'

const defineStock = (source: DataSource, items: ItemsService) =>
  defineParticipant({
    name: 'stock',
    resource: postgres(source, { strict: true }),
    operations: { reserve: (sent: Reservation) => items.reserve(sent) },
    refusals: HttpException,
  })
export type Stock = ReturnType<typeof defineStock>

@Module({
  imports: [
    TypeOrmModule.forRoot({
      type: 'postgres',
      url: process.env.DATABASE_URL ?? '',
      entities: [Item],
    }),
    TypeOrmModule.forFeature([Item]),
    VerdictModule.forRootAsync({
      owner: 'stock',
      inject: [DataSource, ItemsService],
      useFactory: defineStock,
    }),
  ],
  providers: [ItemsService],
})
export class StockModule {}
