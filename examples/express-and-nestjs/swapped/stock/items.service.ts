import { ConflictException, Injectable } from '@nestjs/common'
import { InjectRepository } from '@nestjs/typeorm'
import { MoreThanOrEqual, Repository } from 'typeorm'
import { Item } from './item.entity.js'

export interface Reservation {
  order: number
  sku: string
  quantity: number
}

@Injectable()
export class ItemsService {
  constructor(
    @InjectRepository(Item) private readonly items: Repository<Item>,
  ) {}

  async reserve({ order, sku, quantity }: Reservation) {
    const enough = { sku, free: MoreThanOrEqual(quantity) }
    const { affected } = await this.items.decrement(enough, 'free', quantity)
    if (affected === 0) throw new ConflictException(`No ${sku} is left.`)
    return { order }
  }
}
