export * from '@verdict/protocol/internal'
