export * from '@verdict/client'
export * from '@verdict/service'
export * from './participant.ts'
