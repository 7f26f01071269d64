import type { DeferredCallContext } from 'verdict'

export async function notify({ url, data }: { url: string; data: object }, { key, signal }: DeferredCallContext) {
  const headers = { 'Content-Type': 'application/json', 'Idempotency-Key': key }
  const { ok, status } = await fetch(url, { method: 'POST', headers, body: JSON.stringify(data), signal })
  if (!ok) throw new Error(`${url} responded with status ${status}.`) // Verdict retries the call.
}
