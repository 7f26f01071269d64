export * from '@verdict/context'
export * from '@verdict/protocol/internal'
