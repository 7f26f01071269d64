// Uses the request-scoped provider of docs/guides/nestjs.md concurrently, and prints the results.
import { HttpException, Injectable, Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import {
  defineParticipant,
  type TransactionAborted,
  type Verdict,
} from 'verdict'
import {
  getVerdictToken,
  VerdictModule,
  type VerdictOptionsFactory,
} from 'verdict/nestjs'
import { memoryResource, startInProcess } from 'verdict/testing'
import { Tenant } from './stock/tenant.js'

@Injectable()
class Greeter {
  constructor(readonly tenant: Tenant) {}
}

@Injectable()
class Options implements VerdictOptionsFactory {
  createVerdictOptions() {
    return { name: 'greeter' }
  }
}

const defineGreeter = (greeter: Greeter) =>
  defineParticipant({
    name: 'greeter',
    resource: memoryResource(),
    operations: { greet: (_input: { tenant?: string }) => greeter.tenant.name },
    refusals: HttpException,
  })

const participant = { inject: [Greeter], useFactory: defineGreeter } as const

@Module({
  imports: [VerdictModule.forRootAsync({ useClass: Options, participant })],
  providers: [Greeter, Tenant],
})
class GreeterModule {}

async function main() {
  const running = await startInProcess()
  const app = await NestFactory.createApplicationContext(GreeterModule, {
    logger: ['error'],
  })
  const verdict = app.get<
    Verdict<{ greeter: ReturnType<typeof defineGreeter> }>
  >(getVerdictToken())
  const greetings = [{ tenant: 'ann' }, { tenant: 'bob' }, {}].map((input) =>
    verdict
      .transaction((tx) => tx.on('greeter').greet(input))
      .then(
        ({ value }) => value,
        (error: TransactionAborted) => error.status,
      ),
  )
  console.log(JSON.stringify(await Promise.all(greetings)))
  await app.close()
  await running.stop()
}
void main()
