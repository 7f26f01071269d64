// What the payment of docs/guides/nestjs.md leaves to the reader: a guard, the entities and a mailer.
import { type ExecutionContext, Injectable, Module } from '@nestjs/common'
import { Column, DataSource, Entity, PrimaryGeneratedColumn } from 'typeorm'
import type { DeferredCallContext, Verdict } from 'verdict'
import { InjectVerdict } from 'verdict/nestjs'

export interface User {
  id: string
}

@Injectable()
export class AuthGuard {
  canActivate(context: ExecutionContext) {
    const isRoute = context.getType() === 'http'
    const request = isRoute
      ? context.getArgByIndex(0)
      : context.getArgByIndex(2).req
    request.user = { id: request.headers['x-user'] }
    return request.user.id !== undefined
  }
}

@Entity('payments')
export class Payment {
  @PrimaryGeneratedColumn() id!: number
  @Column({ name: 'user_id' }) userId!: string
  @Column() cents!: number
  @Column() paid!: boolean
}

@Entity('mails')
export class Mail {
  @PrimaryGeneratedColumn() id!: number
  @Column({ name: 'user_id' }) userId!: string
  @Column({ name: 'call_key' }) key!: string
}

/** It injects the client, as a provider that defers its own calls does. */
@Injectable()
export class Mailer {
  constructor(
    private readonly source: DataSource,
    @InjectVerdict() protected readonly verdict: Verdict,
  ) {}

  async sendReceipt({ userId }: Payment, { key }: DeferredCallContext) {
    await this.source.manager.insert(Mail, { userId, key })
  }
}

@Module({ providers: [Mailer], exports: [Mailer] })
export class MailModule {}
