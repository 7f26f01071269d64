// Restarts with a prepared branch and `migrationsRun`, and prints the migrated row. The first instance stops instead of
// crashing.
import { setTimeout } from 'node:timers/promises'
import { Module } from '@nestjs/common'
import { ConfigModule, ConfigService } from '@nestjs/config'
import { NestFactory } from '@nestjs/core'
import { TypeOrmModule } from '@nestjs/typeorm'
import { DataSource, type QueryRunner } from 'typeorm'
import { connect, defineParticipant } from 'verdict'
import { VerdictModule } from 'verdict/nestjs'
import { postgres } from 'verdict/postgres'
import { memoryResource, startInProcess } from 'verdict/testing'

class AddName1700000000000 {
  async up(runner: QueryRunner) {
    await runner.query('alter table items add column name text')
  }

  async down() {}
}

const defineStock = (source: DataSource) =>
  defineParticipant({
    name: 'stock',
    resource: postgres(source),
    operations: {
      restock: async () =>
        void (await source.query('update items set free = 9')),
    },
  })

@Module({
  imports: [
    ConfigModule.forRoot({ isGlobal: true }),
    TypeOrmModule.forRootAsync({
      inject: [ConfigService],
      useFactory: (config: ConfigService) => ({
        type: 'postgres',
        url: config.getOrThrow<string>('DATABASE_URL'),
        migrations: [AddName1700000000000],
        migrationsRun: true,
      }),
    }),
    VerdictModule.forRootAsync({
      useFactory: () => ({ name: 'stock' }),
      participant: { inject: [DataSource], useFactory: defineStock },
    }),
  ],
})
class StockModule {}

async function main() {
  const source = await new DataSource({
    type: 'postgres',
    url: process.env.DATABASE_URL,
  }).initialize()
  let isStopped = false
  const wait = async () => {
    while (!isStopped) await setTimeout(10)
  }
  const other = defineParticipant({
    name: 'other',
    resource: memoryResource(),
    operations: { wait },
  })
  const running = await startInProcess({ participants: { other } })
  const before = await defineStock(source).serve({ settings: { drainMs: 10 } })
  const client = await connect({ owner: 'checkout' })
  const restock = client.call<ReturnType<typeof defineStock>>('stock').restock()
  const committed = client.submit(
    [restock, client.call<typeof other>('other').wait()],
    { budgetMs: 60_000 },
  )
  while (before.counters.prepared === 0) await setTimeout(10)
  await before.stop()
  isStopped = true

  const app = await NestFactory.createApplicationContext(StockModule, {
    logger: ['error'],
  })
  await committed
  console.log(
    JSON.stringify(await source.query('select free, name from items')),
  )
  await app.close()
  await client.close()
  await running.stop()
  await source.destroy()
}
void main()
