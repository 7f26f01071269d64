import { Injectable } from '@nestjs/common'
import { InjectRepository } from '@nestjs/typeorm'
import { Repository } from 'typeorm'
import type { Verdict } from 'verdict'
import { InjectVerdict } from 'verdict/nestjs'
import type { stock } from '../stock/items.js'
import { Order } from './order.entity.js'
import type { orders } from './participant.js'

type Services = { stock: typeof stock; orders: typeof orders }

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
      await tx.on('stock').reserve({ order: order.id, ...sent })
      tx.after('orders').confirm({ to: email, order: order.id })
    })
    return order
  }
}
