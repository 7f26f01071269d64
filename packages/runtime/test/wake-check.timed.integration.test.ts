import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { type AddressInfo, createConnection, createServer, type Socket } from 'node:net'
import { describe, expect, test, vi } from 'vitest'
import { startNats } from '../../../infra/servers/nats.ts'
import { ended, lineOf, startOptions } from '../../../infra/servers/process.ts'
import { until } from '../../../infra/servers/until.ts'
import { reconnectIfSilent, wasFrozen } from '../src/nats/wake-check.ts'

test.each([
  ['both clocks advance', true, 20_000, 20_000, 1],
  ['only the wall clock advances', true, 1_000, 20_000, 1],
  ['the wall clock is set back meanwhile', true, 20_000, -5_000, 1],
  ['the process is idle', false, 1_000, 1_000, 1],
  ['a timer is a second late', false, 2_000, 2_000, 1],
  ['the event loop is busy', false, 20_000, 20_000, 19_500],
])('if %s, the process counts as frozen: %s', (_, isFrozen, monotonicMs, wallMs, cpuMs) => {
  expect(wasFrozen({ monotonicMs: 0, wallMs: 0, cpuMs: 0 }, { monotonicMs, wallMs, cpuMs })).toBe(isFrozen)
})

describe.concurrent('the check after a freeze', () => {
  /**
   * Starts a check of a connection whose server replies when the test triggers it. `received` gives the number of
   * messages so far.
   */
  function check(received: () => number = () => 0) {
    const pong = Promise.withResolvers<void>()
    const reconnect = vi.fn(async () => {})
    const stats = () => ({ inMsgs: received(), inBytes: 0, outMsgs: 0, outBytes: 0 })
    reconnectIfSilent({ flush: () => pong.promise, stats, reconnect })
    return { pong, reconnect, hasReconnected: () => reconnect.mock.calls.length > 0 }
  }

  test('replaces only a connection whose server is silent', async () => {
    const [answered, lost, silent] = [check(), check(), check()]
    answered.pong.resolve()
    lost.pong.reject(new Error('connection disconnected'))
    await until(silent.hasReconnected)
    expect([answered.hasReconnected(), lost.hasReconnected()]).toEqual([false, false])
  })

  test('waits while messages arrive, and reconnects when they stop', async () => {
    let [messages, isReceiving] = [0, true]
    const [receiving, silent] = [check(() => (isReceiving ? messages++ : messages)), check()]
    await until(silent.hasReconnected)
    expect(receiving.hasReconnected()).toBe(false)
    isReceiving = false
    await until(receiving.hasReconnected)
  })

  test('replaces a dropped connection of a process, keeps a working one, and lets the process end', async () => {
    await using nats = await startNats()
    const sockets: Socket[] = []
    const gateway = createServer((near) => {
      const far = createConnection(Number(new URL(nats.url).port), '127.0.0.1')
      sockets.push(near, far)
      near.on('error', () => {}).pipe(far)
      far.on('error', () => {}).pipe(near)
    }).unref()
    await once(gateway.listen(0, '127.0.0.1'), 'listening')
    // The wall clock jumps, as after the pause of a virtual machine. The event loop is then blocked while the ping is
    // under way.
    const program = `
      const { now } = Date
      let jumpMs = 0
      Date.now = () => now() + jumpMs
      const { connectNats } = await import('@verdict/runtime')
      const working = await connectNats({ servers: '${nats.url}', name: 'working' })
      const dropped = await connectNats({ servers: 'nats://127.0.0.1:${(gateway.address() as AddressInfo).port}', name: 'dropped' })
      console.log('connected')
      await process.stdin.toArray()
      const { cpuUsage } = process
      process.cpuUsage = () => {
        process.cpuUsage = cpuUsage
        setImmediate(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1200))
        return cpuUsage()
      }
      jumpMs = 60_000
      const sinceMs = performance.now()
      await dropped.flush()
      console.log('reconnects', working.counters.reconnects, dropped.counters.reconnects, 'after', Math.round(performance.now() - sinceMs), 'ms')
      for (const bus of [working, dropped]) bus.keepAlive(false)`
    const child = spawn(process.execPath, [...startOptions, '--input-type=module', '-e', program], {
      cwd: import.meta.dirname,
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    try {
      await lineOf(child.stdout, /connected/, 'The process')
      for (const socket of sockets) socket.unpipe().resume()
      child.stdin.end()
      const [, working, dropped, ms] = await lineOf(child.stdout, /reconnects (\d+) (\d+) after (\d+)/, 'The process')
      expect({ working, dropped }).toEqual({ working: '0', dropped: '1' })
      expect(Number(ms)).toBeLessThan(20_000) // the regular pings need 30 s
      await ended(child)
      expect(child.exitCode).toBe(0)
    } finally {
      child.kill('SIGKILL')
      for (const socket of sockets) socket.destroy()
      gateway.close()
    }
  })
})
