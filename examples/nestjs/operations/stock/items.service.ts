// Ordinary NestJS code, which does not import Verdict.
import {
  ConflictException,
  Injectable,
  NotFoundException,
} from '@nestjs/common'
import { Column, DataSource, Entity, PrimaryColumn } from 'typeorm'

@Entity('items')
export class Item {
  @PrimaryColumn() sku!: string
  @Column() free!: number
}

@Injectable()
export class ItemsService {
  constructor(private readonly source: DataSource) {}

  async reserve(sku: string) {
    await this.source.transaction(async (manager) => {
      const item = await manager.findOne(Item, {
        where: { sku },
        lock: { mode: 'pessimistic_write' },
      })
      if (!item) throw new NotFoundException(`There is no item ${sku}.`)
      if (item.free === 0) throw new ConflictException(`No ${sku} is left.`)
      await manager.decrement(Item, { sku }, 'free', 1)
    })
  }
}
