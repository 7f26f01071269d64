import { Body, Controller, Post } from '@nestjs/common'
import { type NewOrder, OrdersService } from './orders.service.js'

@Controller('orders')
export class OrdersController {
  constructor(private readonly orders: OrdersService) {}

  @Post()
  place(@Body() sent: NewOrder) {
    return this.orders.place(sent)
  }
}
