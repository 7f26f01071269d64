import { HttpException, Module } from '@nestjs/common'
import { ConfigModule, ConfigService } from '@nestjs/config'
import { TypeOrmModule } from '@nestjs/typeorm'
import { DataSource } from 'typeorm'
import { VerdictModule } from 'verdict/nestjs'
import { Item, ItemsService } from './items.service.js'

@Module({ providers: [ItemsService], exports: [ItemsService] })
class ItemsModule {}

@Module({
  imports: [
    TypeOrmModule.forRoot({
      type: 'postgres',
      url: process.env.DATABASE_URL ?? '',
      entities: [Item],
    }),
    VerdictModule.forRootAsync({
      imports: [ConfigModule.forRoot(), ItemsModule],
      inject: [ConfigService, DataSource, ItemsService],
      useFactory: (config: ConfigService, source, items) => ({
        name: 'stock',
        servers: config.getOrThrow<string>('NATS_URL'),
        database: source,
        callers: ['orders'],
        operations: { reserve: (sku: string) => items.reserve(sku) },
        refusals: HttpException,
      }),
    }),
  ],
})
export class AppModule {}
