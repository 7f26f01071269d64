// The wallet for the payment of docs/guides/nestjs.md. Each user may spend 100 cents.
import {
  BadRequestException,
  Controller,
  HttpException,
  Module,
  Param,
  ParseIntPipe,
  Post,
} from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { TypeOrmModule } from '@nestjs/typeorm'
import { DataSource } from 'typeorm'
import { verdictModule } from './with-routes.js'

@Controller('wallets')
class WalletController {
  constructor(private readonly source: DataSource) {}

  async onModuleInit() {
    await this.source.query(
      'create table if not exists wallets (user_id text primary key, spent int not null)',
    )
  }

  @Post(':id/debits/:cents')
  async debit(
    @Param('id') id: string,
    @Param('cents', ParseIntPipe) cents: number,
  ) {
    if (cents < 1) throw new BadRequestException('The amount must be positive.')
    const [{ spent }] = await this.source.query(
      'insert into wallets values ($1, $2) on conflict (user_id) do update set spent = wallets.spent + $2 returning spent',
      [id, cents],
    )
    if (spent > 100) throw new HttpException('The balance is too low.', 402)
  }
}

const database = TypeOrmModule.forRoot({
  type: 'postgres',
  url: process.env.DATABASE_URL ?? '',
})

@Module({ imports: [database, verdictModule], controllers: [WalletController] })
class WalletModule {}

void NestFactory.create(WalletModule, { logger: ['error'] })
  .then((app) =>
    app.enableShutdownHooks().listen(Number(process.env.PORT), 'localhost'),
  )
  .then(() => console.log('Listening'))
