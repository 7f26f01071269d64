// The second service: NestJS, TypeORM and fetch. It reserves items, and charges their price in ledger.
import {
  Body,
  type CanActivate,
  Controller,
  type ExecutionContext,
  HttpException,
  Module,
  Post,
  UseGuards,
} from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { Column, DataSource, Entity, PrimaryColumn } from 'typeorm'
import type { Verdict } from 'verdict'
import { InjectVerdict, VerdictModule } from 'verdict/nestjs'
import { currentTenant, tenantMiddleware } from './tenant.ts'

const { DATABASE_URL = '', PORT, LEDGER_URL } = process.env

@Entity('items')
class Item {
  @PrimaryColumn('text') tenant!: string
  @PrimaryColumn('text') sku!: string
  @Column('integer') cents!: number
  @Column('integer') free!: number
}

@Entity('reservations')
class Reservation {
  @PrimaryColumn('uuid') id!: string
  @Column('text') tenant!: string
  @Column('text') sku!: string
  @Column('integer') quantity!: number
}

const source = await new DataSource({ type: 'postgres', url: DATABASE_URL, entities: [Item, Reservation] }).initialize()

async function reserve({ id, sku, quantity }: Reservation) {
  const tenant = currentTenant()
  const cents = await source.transaction(async (manager) => {
    const item = await manager.findOne(Item, { where: { tenant, sku }, lock: { mode: 'pessimistic_write' } })
    if (!item || item.free < quantity) throw new HttpException(`No ${sku} is left.`, 409)
    await manager.decrement(Item, { tenant, sku }, 'free', quantity)
    await manager.insert(Reservation, { id, tenant, sku, quantity })
    return item.cents * quantity
  })
  const charged = await fetch(`${LEDGER_URL}/charges`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', 'x-tenant': tenant },
    body: JSON.stringify({ id, cents }),
  })
  if (!charged.ok) throw new HttpException(Object(await charged.json()), charged.status)
  return { cents }
}

/** Admits only the token of the request's tenant. A real guard would verify a signed token. */
class TokenGuard implements CanActivate {
  canActivate(context: ExecutionContext) {
    return context.switchToHttp().getRequest().headers.authorization === `Bearer token-of-${currentTenant()}`
  }
}

@Controller('reservations')
@UseGuards(TokenGuard)
class ReservationsController {
  @InjectVerdict() private readonly verdict!: Verdict // Verdict

  @Post()
  create(@Body() reservation: Reservation) {
    return this.verdict.join(() => reserve(reservation)) // Verdict
  }
}

const access = { routes: ['POST /reservations'], callers: ['orders'], calls: { ledger: LEDGER_URL } } // Verdict

@Module({
  imports: [VerdictModule.forRoot({ name: 'stock', database: source, ...access })], // Verdict
  controllers: [ReservationsController],
})
class StockModule {}

const app = await NestFactory.create(StockModule)
await app.use(tenantMiddleware).enableShutdownHooks().listen(Number(PORT), '127.0.0.1')
