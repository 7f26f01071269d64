export * from '@verdict/runtime/internal'
