import { type INestApplicationContext, Module, type ModuleMetadata } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import type { Registry, Verdict } from '@verdict/client'
import { getVerdictToken } from '../src/index.ts'

/** Starts an application of one module. */
export async function startApplication<Services extends Registry<Services> = object>(metadata: ModuleMetadata) {
  class App {}
  Module(metadata)(App)
  const app: INestApplicationContext = await NestFactory.createApplicationContext(App, {
    logger: false,
    abortOnError: false,
  })
  return { verdict: app.get<Verdict<Services>>(getVerdictToken()), [Symbol.asyncDispose]: () => app.close() }
}
