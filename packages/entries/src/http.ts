export * from '@verdict/http'
