import { Module } from '@nestjs/common'
import { TypeOrmModule } from '@nestjs/typeorm'
import { PaymentsController } from './payments.controller.js'
import { Mail, MailModule, Payment } from './shop.js'
import { verdictModule } from './with-calls.js'

const url = process.env.DATABASE_URL ?? ''
const database = TypeOrmModule.forRoot({
  type: url.startsWith('mysql') ? 'mysql' : 'postgres',
  url,
  entities: [Payment, Mail],
  synchronize: true,
})

@Module({
  imports: [database, verdictModule, MailModule],
  controllers: [PaymentsController],
})
export class PaymentsModule {}
