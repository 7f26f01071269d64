import { connect, createServer, isIPv6 } from 'node:net'
import { type Environment, envValue } from './environment.ts'
import type { Log } from './log.ts'

/** The port of the Prometheus exporter if no variable names one. */
const defaultPort = 9464

/** Connections that are forwarded at a time. A scraper needs one. */
const maxConnections = 64

const hostVariable = 'OTEL_EXPORTER_PROMETHEUS_HOST'

/**
 * Makes `/metrics` answer on IPv6: on the address in `OTEL_EXPORTER_PROMETHEUS_HOST`, or by default on ::1 as well as
 * 127.0.0.1. The exporter listens on one address, and answers every request with status 400 if that is an IPv6 address.
 * It therefore gets an IPv4 address, and IPv6 connections are forwarded there. Call it before the SDK reads the
 * environment.
 * @returns a function that starts the forwarding, which does not keep the process alive, and ends when `signal` is
 *   aborted
 */
export function prepareMetricsHost(env: NodeJS.ProcessEnv, log: Log): (signal: AbortSignal) => void {
  const host = envValue(env, hostVariable) ?? '::1'
  if (!isIPv6(host)) return () => {}
  env[hostVariable] = host === '::' ? '0.0.0.0' : '127.0.0.1'
  const port = Number(envValue(env, 'OTEL_EXPORTER_PROMETHEUS_PORT') ?? defaultPort)
  return (signal) => {
    if (usesPrometheus(env)) forward(host, port, log, signal)
  }
}

function usesPrometheus(env: Environment): boolean {
  return /\bprometheus\b/i.test(envValue(env, 'OTEL_METRICS_EXPORTER') ?? '')
}

function forward(host: string, port: number, log: Log, signal: AbortSignal): void {
  const server = createServer({ allowHalfOpen: true }, (scraper) => {
    const exporter = connect({ port, host: '127.0.0.1', allowHalfOpen: true }).unref()
    scraper.on('close', () => exporter.destroy())
    scraper.on('error', () => exporter.destroy())
    exporter.on('error', () => scraper.destroy())
    scraper.unref().pipe(exporter).pipe(scraper)
  })
  server.maxConnections = maxConnections
  server.on('error', (err: NodeJS.ErrnoException) => {
    if (err.code === 'EADDRINUSE')
      log.warn(
        { port },
        `/metrics does not answer on [${host}]:${port}, because the port is in use. Set OTEL_EXPORTER_PROMETHEUS_PORT to a free one`,
      )
    // For these two addresses, another error means that the machine has no IPv6.
    else if (host !== '::' && host !== '::1')
      log.warn(
        { port, err },
        `/metrics does not answer on [${host}]:${port}. Set ${hostVariable} to an address of this machine`,
      )
  })
  server.listen({ port, host, ipv6Only: true, signal }).unref()
}
