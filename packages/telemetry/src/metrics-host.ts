import { connect, createServer } from 'node:net'
import { type Environment, envValue } from './environment.ts'
import type { Log } from './log.ts'

/** The port of the Prometheus exporter if no variable names one. */
const defaultPort = 9464

/** Connections that are forwarded at a time. A scraper needs one. */
const maxConnections = 64

/**
 * Makes `/metrics` answer on both loopback addresses, unless `OTEL_EXPORTER_PROMETHEUS_HOST` is set. The exporter listens on one address, so it
 * gets 127.0.0.1, and connections to ::1 are forwarded there. Call it before the SDK reads the environment.
 * @returns a function that starts the forwarding, which does not keep the process alive, and ends when `signal` is aborted
 */
export function useBothLoopbacks(env: NodeJS.ProcessEnv, log: Log): (signal: AbortSignal) => void {
  const isWanted = envValue(env, 'OTEL_EXPORTER_PROMETHEUS_HOST') === undefined && usesPrometheus(env)
  env['OTEL_EXPORTER_PROMETHEUS_HOST'] ||= '127.0.0.1'
  const port = Number(envValue(env, 'OTEL_EXPORTER_PROMETHEUS_PORT') ?? defaultPort)
  return (signal) => {
    if (isWanted) forward(port, log, signal)
  }
}

function usesPrometheus(env: Environment): boolean {
  return /\bprometheus\b/i.test(envValue(env, 'OTEL_METRICS_EXPORTER') ?? '')
}

function forward(port: number, log: Log, signal: AbortSignal): void {
  const server = createServer({ allowHalfOpen: true }, (scraper) => {
    const exporter = connect({ port, host: '127.0.0.1', allowHalfOpen: true }).unref()
    scraper.on('close', () => exporter.destroy())
    scraper.on('error', () => exporter.destroy())
    exporter.on('error', () => scraper.destroy())
    scraper.unref().pipe(exporter).pipe(scraper)
  })
  server.maxConnections = maxConnections
  server.on('error', (err: NodeJS.ErrnoException) => {
    // The other errors mean that the machine has no IPv6.
    if (err.code === 'EADDRINUSE')
      log.warn(
        { port },
        `/metrics does not answer on [::1]:${port}, because the port is in use. Set OTEL_EXPORTER_PROMETHEUS_PORT to a free one`,
      )
  })
  server.listen({ port, host: '::1', signal }).unref()
}
