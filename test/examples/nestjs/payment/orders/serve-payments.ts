import { NestFactory } from '@nestjs/core'
import { PaymentsModule } from './payments.module.js'

void NestFactory.create(PaymentsModule, { logger: ['error'] })
  .then((app) =>
    app.enableShutdownHooks().listen(Number(process.env.PORT), 'localhost'),
  )
  .then(() => console.log('Listening'))
