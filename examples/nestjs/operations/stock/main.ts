import { NestFactory } from '@nestjs/core'
import { AppModule } from './app.module.js'

async function bootstrap() {
  const app = await NestFactory.create(AppModule)
  app.enableShutdownHooks()
  await app.listen(Number(process.env.PORT), 'localhost')
  console.log(`Listening on port ${process.env.PORT}`)
}
void bootstrap()
