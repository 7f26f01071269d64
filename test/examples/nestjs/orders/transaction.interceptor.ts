// Users have copied this interceptor from an earlier guide, so it must keep working.

import type { CallHandler, ExecutionContext } from '@nestjs/common'
import { Injectable } from '@nestjs/common'
import { from, lastValueFrom } from 'rxjs'
import type { Verdict } from 'verdict'
import { InjectVerdict } from 'verdict/nestjs'

@Injectable()
export class TransactionInterceptor {
  constructor(@InjectVerdict() private readonly verdict: Verdict) {}

  intercept(context: ExecutionContext, next: CallHandler) {
    if (!needsTransaction(context)) return next.handle()
    const work = () => lastValueFrom(next.handle(), { defaultValue: undefined })
    const options = {
      isolationLevel: 'serializable',
      retry: 'contention',
    } as const
    return from(this.verdict.join(work, options))
  }
}

function needsTransaction(context: ExecutionContext): boolean {
  const type: string = context.getType()
  if (type === 'graphql')
    return context.getArgByIndex(3).parentType.name === 'Mutation'
  if (type !== 'http' || hasRes(context)) return false
  return !['GET', 'HEAD', 'OPTIONS'].includes(context.getArgByIndex(0).method)
}

function hasRes(context: ExecutionContext): boolean {
  const metadata = (key: string) =>
    Reflect.getMetadata(key, context.getClass(), context.getHandler().name)
  const parameters = Object.keys(metadata('__routeArguments__') ?? {})
  return (
    parameters.some((key) => key.startsWith('1:')) &&
    !metadata('__responsePassthrough__')
  )
}
