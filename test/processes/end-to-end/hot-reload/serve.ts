import { connect, type Verdict } from '@verdict/client'
import { stock } from './stock.ts'

await stock.serve({ takeOver: true }) // first stops the old instance gracefully

const kept = globalThis as { verdict?: Verdict }
kept.verdict ??= await connect({ owner: 'checkout' }) // survives a reload
export const verdict = kept.verdict
