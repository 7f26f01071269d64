import { Injectable } from '@nestjs/common'
import { InjectRepository } from '@nestjs/typeorm'
import { Repository } from 'typeorm'
import { Order } from './order.entity.js'

export interface NewOrder {
  sku: string
  quantity: number
}

@Injectable()
export class OrdersService {
  constructor(
    @InjectRepository(Order) private readonly orders: Repository<Order>,
  ) {}

  async place(sent: NewOrder) {
    const order = this.orders.create(sent)
    await this.orders.save(order)
    const reserved = await fetch(`${process.env.STOCK_URL}/reservations`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ order: order.id, ...sent }),
    })
    if (!reserved.ok) throw new Error(`Stock answers ${reserved.status}.`)
    return order
  }
}
