/**
 * Loaded into each counted process. A connection to its socket names a meter, which runs until the connection ends, and
 * then receives the counts.
 */
import { createServer } from 'node:net'
import { join } from 'node:path'
import { type Meter, meters } from './meters.ts'

createServer({ allowHalfOpen: true }, (socket) => {
  socket.once('data', (meter) => {
    const stop = meters[String(meter) as Meter]()
    socket.once('end', () => socket.end(JSON.stringify(stop())))
    socket.write('.')
  })
})
  .listen(join(String(process.env['METER_SOCKETS']), String(process.pid)))
  .unref()
