// Ordinary NestJS code, which does not import Verdict.
import {
  BadRequestException,
  Body,
  ConflictException,
  Controller,
  NotFoundException,
  ParseIntPipe,
  Post,
} from '@nestjs/common'
import { Column, DataSource, Entity, PrimaryColumn } from 'typeorm'

@Entity('items')
export class Item {
  @PrimaryColumn() sku!: string
  @Column() free!: number
}

@Controller('reservations')
export class ReservationsController {
  constructor(private readonly source: DataSource) {}

  @Post()
  reserve(
    @Body('sku') sku: string,
    @Body('quantity', ParseIntPipe) quantity: number,
  ) {
    if (typeof sku !== 'string' || quantity < 1)
      throw new BadRequestException('Name an item and a positive quantity.')
    // In a request of a Verdict transaction, this becomes a savepoint.
    return this.source.transaction(async (manager) => {
      const item = await manager.findOne(Item, {
        where: { sku },
        lock: { mode: 'pessimistic_write' },
      })
      if (!item) throw new NotFoundException(`There is no item ${sku}.`)
      if (item.free < quantity)
        throw new ConflictException(`Only ${item.free} are left.`)
      await manager.decrement(Item, { sku }, 'free', quantity)
      return { left: item.free - quantity }
    })
  }
}
