/** Holds a lock that others may have as soon as this process is gone. */
import { startClient } from '../common/client.ts'

const verdict = await startClient()
await verdict.lock('killed', { releaseWhen: 'disconnected' })
console.log('holding')
