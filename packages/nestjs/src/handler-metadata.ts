// Nest has no public way to ask what a method handles, so this file reads the metadata of its decorators.
import { isGeneratorFunction } from 'node:util/types'
import { type ExecutionContext, Next, Post, RequestMethod, Res, Sse, type Type, UseInterceptors } from '@nestjs/common'
import { reportChange } from '@verdict/protocol/internal'

const keys = {
  httpMethod: 'method',
  sse: '__sse__',
  parameters: '__routeArguments__',
  passthrough: '__responsePassthrough__',
  interceptors: '__interceptors__',
  resolverType: 'graphql:resolver_type',
} as const

const effect = { result: '@UseTransaction could run a handler without its transaction', Refusal: TypeError }

const writingMethods = (['POST', 'PUT', 'PATCH', 'DELETE', 'ALL'] as const).map((name) => RequestMethod[name])

export function isRoute(handler: object): boolean {
  return Reflect.hasMetadata(keys.httpMethod, handler)
}

export function isRouteOrResolver(handler: object): boolean {
  return isRoute(handler) || Reflect.hasMetadata(keys.resolverType, handler)
}

export function isMutation(handler: object): boolean {
  return Reflect.getMetadata(keys.resolverType, handler) === 'Mutation'
}

export function isWriting(handler: object): boolean {
  return isMutation(handler) || writingMethods.includes(Reflect.getMetadata(keys.httpMethod, handler))
}

export function isStreaming(handler: object): boolean {
  return Reflect.hasMetadata(keys.sse, handler) || isGeneratorFunction(handler)
}

/** Whether a route has `@Res()` or `@Next()`, whose types are 1 and 2, and Nest therefore ignores its value. */
export function respondsByItself(type: Type, name: string): boolean {
  const parameters = Object.keys(Reflect.getMetadata(keys.parameters, type, name) ?? {})
  return parameters.some((key) => /^[12]:/.test(key)) && !Reflect.getMetadata(keys.passthrough, type, name)
}

export function interceptorsOf(target: object): readonly unknown[] {
  return Reflect.getMetadata(keys.interceptors, target) ?? []
}

/** @throws TypeError if the decorators of Nest store their arguments in another way */
export function checkRouteKeys(): void {
  class Sample {
    write(): void {}
    pass(): void {}
    read(): void {}
  }
  const { prototype } = Sample
  const { write, read } = Object.getOwnPropertyDescriptors(prototype)
  for (const decorate of [Post(), UseInterceptors(Sample)]) decorate(prototype, 'write', write)
  Sse()(prototype, 'read', read)
  Res()(prototype, 'write', 0)
  Next()(prototype, 'read', 0)
  Res({ passthrough: true })(prototype, 'pass', 0)
  const results = {
    [keys.httpMethod]: isWriting(Object(write.value)),
    [keys.sse]: isStreaming(Object(read.value)),
    [keys.parameters]: respondsByItself(Sample, 'write') && respondsByItself(Sample, 'read'),
    [keys.passthrough]: !respondsByItself(Sample, 'pass'),
    [keys.interceptors]: interceptorsOf(Object(write.value)).includes(Sample),
  }
  for (const [key, isKnown] of Object.entries(results)) if (!isKnown) reportChange('NestJS', key, effect)
}

/** The same for the optional package `@nestjs/graphql`, whose decorators would add a sample to the schema. */
export function checkResolverKey(context: ExecutionContext): void {
  const isKnown = [context.getHandler(), context.getClass()].some((one) => Reflect.hasMetadata(keys.resolverType, one))
  if (!isKnown) reportChange('NestJS', keys.resolverType, effect)
}
