import dns from 'node:dns'
import { onTestFinished, vi } from 'vitest'

/** Returns a host name that does not look local, and that leads to 127.0.0.1 until the test ends. */
export function remoteHost(): string {
  const { lookup } = dns
  const name = '127.0.0.1.example.test'
  const resolve = (host: string, ...others: readonly unknown[]): void =>
    Reflect.apply(lookup, dns, [host === name ? '127.0.0.1' : host, ...others])
  const spy = vi.spyOn(dns, 'lookup').mockImplementation(resolve)
  onTestFinished(() => spy.mockRestore())
  return name
}
