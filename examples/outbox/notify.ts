// Calls a webhook. Keep `redirect: 'error'`, because `fetch` follows a 301 or 302 with a GET, which can succeed without
// delivering anything.
import type { DeferredCallContext } from 'verdict'

export async function notify({ url, data }: { url: string; data: object }, { key, signal }: DeferredCallContext) {
  const headers = { 'Content-Type': 'application/json', 'Idempotency-Key': key }
  const body = JSON.stringify(data)
  const { ok, status } = await fetch(url, { method: 'POST', headers, body, signal, redirect: 'error' })
  if (!ok) throw new Error(`The webhook responded with status ${status}.`) // Verdict retries the call.
}
