// Starts a service while NATS is down, and stops it. Nothing else keeps this process alive.
import { startService } from 'verdict'
import { memoryResource } from 'verdict/testing'

const service = await startService({ name: 'orders', database: memoryResource(), calls: {} })
await service.stop()
