import { Controller, Injectable, Module, Post } from '@nestjs/common'
import type { Verdict } from 'verdict'
import { InjectVerdict, VerdictModule } from 'verdict/nestjs'
import type { Stock } from './stock.module'

@Injectable()
export class OrdersService {
  constructor(@InjectVerdict() private readonly verdict: Verdict<{ stock: Stock }>) {}

  async place() {
    const { value } = await this.verdict.transaction((tx) => tx.on('stock').reserve())
    return { left: value }
  }
}

@Controller('orders')
export class OrdersController {
  constructor(private readonly orders: OrdersService) {}

  @Post()
  place() {
    return this.orders.place()
  }
}

@Module({
  imports: [VerdictModule.forRoot({ name: 'orders' })],
  providers: [OrdersService],
  controllers: [OrdersController],
})
export class OrdersApp {}
