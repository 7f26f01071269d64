import { NestFactory } from '@nestjs/core'
import { StockModule } from './stock.module.js'

const app = await NestFactory.create(StockModule)
app.enableShutdownHooks()
await app.listen(Number(process.env.PORT), 'localhost')
console.log('stock listens')
