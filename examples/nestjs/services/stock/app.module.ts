import { Module } from '@nestjs/common'
import { TypeOrmModule } from '@nestjs/typeorm'
import { DataSource } from 'typeorm'
import { VerdictModule } from 'verdict/nestjs'
import { Item, ReservationsController } from './reservations.controller.js'

@Module({
  imports: [
    TypeOrmModule.forRoot({
      type: 'postgres',
      url: process.env.DATABASE_URL ?? '',
      entities: [Item],
    }),
    VerdictModule.forRootAsync({
      inject: [DataSource],
      useFactory: (source) => ({
        name: 'stock',
        database: source,
        routes: ['POST /reservations'],
        callers: ['orders'],
      }),
    }),
  ],
  controllers: [ReservationsController],
})
export class AppModule {}
