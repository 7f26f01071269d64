export * from '../src/protocol/internal.ts'
