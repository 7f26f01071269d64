export type { RunningService, ServiceOptions } from './options.ts'
export { startService } from './start-service.ts'
