import { Injectable } from '@nestjs/common'
import { DataSource } from 'typeorm'
import type { Contract, Verdict } from 'verdict'
import { InjectVerdict } from 'verdict/nestjs'
import type { ItemsService } from '../stock/items.service.js'

type Stock = Contract<Pick<ItemsService, 'reserve'>>

@Injectable()
export class OrdersService {
  constructor(
    private readonly source: DataSource,
    @InjectVerdict() private readonly verdict: Verdict<{ stock: Stock }>,
  ) {}

  async place(sku: string) {
    await this.verdict.transaction(async (tx) => {
      await this.source.query('insert into orders (sku) values ($1)', [sku])
      await tx.on('stock').reserve(sku)
    })
    return { sku }
  }
}
