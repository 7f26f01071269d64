// The old names of things that were renamed. They stay importable, because earlier releases exported them.

export type { /** @deprecated Use `LeaseRef`. */ LeaseRef as Held } from './core/lease-ref.ts'
export type { /** @deprecated Use `TransactionRunner`. */ TransactionRunner as Running } from './transaction-runner.ts'
