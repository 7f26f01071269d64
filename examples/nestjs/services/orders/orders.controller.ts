import {
  Body,
  Controller,
  HttpException,
  ParseIntPipe,
  Post,
} from '@nestjs/common'
import { Column, DataSource, Entity, PrimaryGeneratedColumn } from 'typeorm'
import type { Contract, Verdict } from 'verdict'
import { InjectVerdict } from 'verdict/nestjs'
import type { Event } from './events.js'

@Entity('orders')
export class Order {
  @PrimaryGeneratedColumn() id!: number
  @Column() sku!: string
  @Column() quantity!: number
}

type Services = { orders: Contract<{ publish(event: Event): void }> }

@Controller('orders')
export class OrdersController {
  @InjectVerdict() private readonly verdict!: Verdict<Services>

  constructor(private readonly source: DataSource) {}

  @Post()
  async place(
    @Body('sku') sku: string,
    @Body('quantity', ParseIntPipe) quantity: number,
  ) {
    const { value } = await this.verdict.transaction(async (tx) => {
      const order = await this.source.manager.save(Order, { sku, quantity })
      // The event is stored with the order, and published after the commit.
      tx.after('orders').publish({ subject: 'orders.placed', data: order })
      const reserved = await fetch(`${process.env.STOCK_URL}/reservations`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ sku, quantity }),
      })
      if (!reserved.ok)
        throw new HttpException(Object(await reserved.json()), reserved.status)
      return order
    })
    return value
  }
}
