export type { IsolationLevel, Turn } from 'verdict/protocol'
