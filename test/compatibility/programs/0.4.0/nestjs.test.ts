// Decorators are applied as functions, because Node runs this file without a compiler.

import 'reflect-metadata'
import { Inject, Injectable, Module, Scope } from '@nestjs/common'
import { NestFactory, REQUEST } from '@nestjs/core'
import { defineParticipant, type Verdict } from 'verdict'
import {
  getVerdictToken,
  OperationRequest,
  VerdictModule,
  type VerdictModuleOptions,
  type VerdictOptionsFactory,
} from 'verdict/nestjs'
import { memoryResource, startInProcess } from 'verdict/testing'
import { expect, test } from 'vitest'

class Tenant {
  readonly name: string

  constructor(request: OperationRequest<{ tenant: string }>) {
    this.name = request instanceof OperationRequest ? `${request.input.tenant} in ${request.operation}` : 'none'
  }
}
Inject(REQUEST)(Tenant, undefined, 0)
Injectable({ scope: Scope.REQUEST })(Tenant)

const steps: string[] = []

const defineStock = (tenant: Tenant) =>
  defineParticipant({
    name: 'stock',
    resource: memoryResource({}),
    operations: {
      ask(_input: { tenant: string }, { metadata }) {
        steps.push('called')
        return { tenant: tenant.name, metadata }
      },
    },
  })

class StockApp {}
Module({
  imports: [
    VerdictModule.forRootAsync({
      useFactory: () => ({ owner: 'stock', migrate: () => steps.push('migrated') }),
      participant: { inject: [Tenant], useFactory: defineStock },
    }),
  ],
  providers: [Tenant],
})(StockApp)

class OrdersOptions implements VerdictOptionsFactory {
  createVerdictOptions(): VerdictModuleOptions {
    return { owner: 'orders', metadata: () => ({ tenant: 'shop' }) }
  }
}

class OrdersApp {}
Module({ imports: [VerdictModule.forRootAsync({ useClass: OrdersOptions })] })(OrdersApp)

test('a module migrates before its first call, and creates request-scoped providers for each call', async () => {
  await using _verdict = await startInProcess({ participants: {} })
  await using apps = new AsyncDisposableStack()
  apps.adopt(await NestFactory.createApplicationContext(StockApp, { logger: false }), (app) => app.close())
  const orders = apps.adopt(await NestFactory.createApplicationContext(OrdersApp, { logger: false }), (app) =>
    app.close(),
  )
  const verdict = orders.get<Verdict<{ stock: ReturnType<typeof defineStock> }>>(getVerdictToken())

  const { value } = await verdict.transaction(async (tx) => [
    await tx.on('stock').ask({ tenant: 'acme' }),
    await tx.on('stock').ask({ tenant: 'globex' }),
  ])
  expect(value).toEqual([
    { tenant: 'acme in ask', metadata: { tenant: 'shop' } },
    { tenant: 'globex in ask', metadata: { tenant: 'shop' } },
  ])
  expect(steps).toEqual(['migrated', 'called', 'called'])
})
