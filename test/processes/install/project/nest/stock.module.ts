import { ConflictException, HttpException, Injectable, Module } from '@nestjs/common'
import { defineParticipant } from 'verdict'
import { VerdictModule } from 'verdict/nestjs'
import { memoryResource } from 'verdict/testing'

@Injectable()
export class StockService {
  private mugs = 1

  reserve() {
    if (this.mugs === 0) throw new ConflictException('sold out')
    this.mugs -= 1
    return this.mugs
  }
}

const defineStock = (stock: StockService) =>
  defineParticipant({
    name: 'stock',
    resource: memoryResource(),
    operations: { reserve: () => stock.reserve() },
    refusals: HttpException,
  })
export type Stock = ReturnType<typeof defineStock>

@Module({
  imports: [
    VerdictModule.forRootAsync({
      useFactory: () => ({ name: 'stock' }),
      participant: { inject: [StockService], useFactory: defineStock },
    }),
  ],
  providers: [StockService],
})
export class StockApp {}
