export type { StatementHooks } from 'verdict/participant'
