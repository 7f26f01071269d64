export { defineService } from './definition.ts'
export type { ServiceOperations } from './options.ts'
export { checkServiceOptions } from './options.ts'
export { Service, serveOptionsOf } from './service.ts'
