import { ConflictException, Injectable } from '@nestjs/common'
import { InjectRepository } from '@nestjs/typeorm'
import { Repository } from 'typeorm'
import type { Contract, Verdict } from 'verdict'
import { InjectVerdict } from 'verdict/nestjs'
import type { Confirmation } from './confirm.js'
import { Order } from './order.entity.js'

type Services = { orders: Contract<{ confirm(sent: Confirmation): void }> }

export interface NewOrder {
  email: string
  sku: string
  quantity: number
}

@Injectable()
export class OrdersService {
  constructor(
    @InjectRepository(Order) private readonly orders: Repository<Order>,
    @InjectVerdict() private readonly verdict: Verdict<Services>,
  ) {}

  async place({ email, ...sent }: NewOrder) {
    const order = this.orders.create(sent)
    await this.verdict.transaction(async (tx) => {
      await this.orders.save(order)
      const reserved = await fetch(`${process.env.STOCK_URL}/reservations`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ order: order.id, ...sent }),
      })
      if (reserved.status === 409) throw new ConflictException('Sold out.')
      if (!reserved.ok) throw new Error(`Stock answers ${reserved.status}.`)
      tx.after('orders').confirm({ to: email, order: order.id })
    })
    return order
  }
}
