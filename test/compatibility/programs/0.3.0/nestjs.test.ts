// Decorators are applied as functions, because Node runs this file without a compiler.

import 'reflect-metadata'
import { Controller, Module, Post } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { defineParticipant, refuse, type Verdict } from 'verdict'
import { getVerdictToken, InjectVerdict, VerdictModule } from 'verdict/nestjs'
import { memoryResource, startInProcess } from 'verdict/testing'
import { expect, test } from 'vitest'

class Shelf {
  mugs = 1
}

const defineStock = (shelf: Shelf) =>
  defineParticipant({
    name: 'stock',
    resource: memoryResource({}),
    operations: {
      take(count: number) {
        if (shelf.mugs < count) throw refuse('sold-out', 'No mug is left.', { status: 410 })
        shelf.mugs -= count
        return shelf.mugs
      },
    },
  })

class StockApp {}
Module({
  imports: [VerdictModule.forRootAsync({ owner: 'stock', inject: [Shelf], useFactory: defineStock })],
  providers: [Shelf],
})(StockApp)

class Orders {
  declare readonly verdict: Verdict<{ stock: ReturnType<typeof defineStock> }>

  async place(): Promise<{ readonly left: number }> {
    return { left: (await this.verdict.transaction((tx) => tx.on('stock').take(1))).value }
  }
}
InjectVerdict()(Orders.prototype, 'verdict')
Post()(Orders.prototype, 'place', Object.getOwnPropertyDescriptor(Orders.prototype, 'place') ?? {})
Controller('orders')(Orders)

class OrdersApp {}
Module({ imports: [VerdictModule.forRoot({ owner: 'orders' })], controllers: [Orders] })(OrdersApp)

test('one Nest application calls the participant of another, and answers a refusal with its status', async () => {
  await using _verdict = await startInProcess({ participants: {} })
  await using apps = new AsyncDisposableStack()
  apps.adopt(await NestFactory.createApplicationContext(StockApp, { logger: false }), (app) => app.close())
  const orders = apps.adopt(await NestFactory.create(OrdersApp, { logger: false }), (app) => app.close())
  await orders.listen(0, '127.0.0.1')
  expect(orders.get(Orders).verdict).toBe(orders.get(getVerdictToken()))

  const place = async () => {
    const response = await fetch(`${await orders.getUrl()}/orders`, { method: 'POST' })
    return [response.status, await response.json()]
  }
  expect(await place()).toEqual([201, { left: 0 }])
  expect(await place()).toMatchObject([410, { statusCode: 410, code: 'sold-out' }])
})
