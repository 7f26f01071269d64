import { jetstream } from '@nats-io/jetstream'
import { connect, type NatsConnection } from '@nats-io/transport-node'
import { Injectable, Module, type OnApplicationShutdown } from '@nestjs/common'
import type { DeferredCallContext } from 'verdict'

export interface Event {
  subject: string
  data: object
}

/** Publishes events to NATS JetStream. */
@Injectable()
export class Events implements OnApplicationShutdown {
  private connection: Promise<NatsConnection> | undefined

  /**
   * Throws unless the stream has stored the event, so that Verdict retries.
   * `key` is the same in every attempt, so the stream drops duplicates.
   */
  async publish({ subject, data }: Event, { key }: DeferredCallContext) {
    const stream = jetstream(await this.connected())
    await stream.publish(subject, JSON.stringify(data), { msgID: key })
  }

  /** Connects on first use, so the service starts while the broker is down. */
  private connected() {
    this.connection ??= connect({
      servers: process.env.BROKER_URL ?? 'localhost',
      maxReconnectAttempts: -1,
    }).catch((error) => {
      this.connection = undefined
      throw error
    })
    return this.connection
  }

  async onApplicationShutdown() {
    const connection = await this.connection?.catch(() => undefined)
    await connection?.close()
  }
}

@Module({ providers: [Events], exports: [Events] })
export class EventsModule {}
