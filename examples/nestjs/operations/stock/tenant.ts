// A request-scoped provider that works in both routes and operations.
import { BadRequestException, Inject, Injectable, Scope } from '@nestjs/common'
import { REQUEST } from '@nestjs/core'
import { OperationRequest } from 'verdict/nestjs'

type Request =
  OperationRequest<{ tenant?: string }> | { headers: { 'x-tenant'?: string } }

@Injectable({ scope: Scope.REQUEST })
export class Tenant {
  readonly name: string

  constructor(@Inject(REQUEST) request: Request) {
    const name =
      request instanceof OperationRequest
        ? request.input.tenant
        : request.headers['x-tenant']
    if (!name) throw new BadRequestException('The tenant is missing.')
    this.name = name
  }
}
