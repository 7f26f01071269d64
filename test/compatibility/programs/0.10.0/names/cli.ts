export type { Reconciliation, RestoredSystem } from 'verdict/cli'
